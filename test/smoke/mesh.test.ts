/** The main job of a mesh, with nodes as processes: a command runs on another machine, and ends once when that machine is lost. */
import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { PATIENT, processesOf } from '../e2e/support/conditions.ts'
import { ran, TestMesh, taskShape } from '../e2e/support/mesh.ts'

describe('3 real nodes', () => {
  let mesh: TestMesh

  beforeAll(async () => {
    mesh = await TestMesh.form(['a', 'b', 'c'])
  })

  afterAll(() => mesh.end())

  it('a command runs on another node, under a lease: its exit code and both streams come through', async () => {
    const result = await ran(mesh.get('a'), 'b', ['bash', '-c', 'echo out; echo err >&2; exit 7'])
    expect(result.exitCode).toBe(7)
    expect(result.output.split('\n').sort()).toEqual(['', 'err', 'out'])
    expect(result.task).toMatchObject({ state: 'failed', node: 'b', exitCode: 7 })
    expect(result.task?.leaseId).toBeGreaterThan(0)
  })

  it('a command finds `populi`, and looks for the tools of its account', async () => {
    const { output } = await ran(mesh.get('a'), 'b', ['sh', '-c', 'command -v populi; echo $PATH'])
    expect(output).toMatch(/\/populi\n.*\/\.local\/bin\b/)
  })

  it('SIGUSR1 opens no debugger in a node or its guardian, and still reaches a command', async () => {
    const [a, b] = [mesh.get('a'), mesh.get('b')]
    const script = 'trap "echo trapped" USR1; kill -USR1 $$ $PPID; echo $PPID'
    process.kill(b.pid, 'SIGUSR1')
    const [trapped, guardian] = (await ran(a, 'b', ['sh', '-c', script])).output.split('\n')
    expect(trapped).toBe('trapped')
    expect(readFileSync(`/proc/${guardian}/cmdline`, 'utf8')).toContain('guardian-main')
    expect(readFileSync(`/proc/${guardian}/status`, 'utf8')).toMatch(/^SigBlk:\t0*200$/m)
    expect(readFileSync(`${b.dataDir}.log`, 'utf8')).not.toMatch(/Debugger listening|Starting inspector/)
  })

  it('kill -9 of the executing node: no process of the task is left, and the task ends once, elsewhere', async () => {
    let kill: Promise<void> | undefined
    // The first start leaves a child that changes its session, as a daemon would, and does not end by itself.
    const isFirst = `mkdir ${mesh.folder}/started 2>/dev/null`
    const script = `if ${isFirst}; then setsid sleep 1000 & echo running; wait; else echo over; fi`
    const result = await ran(mesh.get('a'), 'b', ['bash', '-c', script], (output) => {
      if (kill === undefined && output.includes('running')) kill = mesh.get('b').end('SIGKILL')
    })
    await kill
    expect(result.task).toMatchObject({ state: 'completed', node: 'a', exitCode: 0, reason: 'worker_lost' })
    expect(result.output).toContain('over\n')
    await expect.poll(() => processesOf(result.taskId), PATIENT).toEqual([])
    const detail = await mesh.get('a').json(taskShape, ['task', result.taskId])
    expect(detail).toMatchObject({ starts: 2, finalResults: 1 })
  })
})
