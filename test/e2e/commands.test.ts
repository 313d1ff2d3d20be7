import { userInfo } from 'node:os'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { processesOf, untilTerminated } from './support/conditions.ts'
import { ran, residentMiB, TestMesh } from './support/mesh.ts'

const MiB = 1024 * 1024

describe('2 real nodes run difficult commands', () => {
  let mesh: TestMesh

  beforeAll(async () => {
    mesh = await TestMesh.form(['a', 'b'], (name) => ({
      POPULI_LEASE_TTL_MS: '30000',
      POPULI_COMMANDS_ENV: `PLACE=${name}\nPATH=/usr/bin:/bin`,
    }))
  })

  afterAll(() => mesh.end())

  it('a command that does not exist fails with its name and a hint, and the node goes on', async () => {
    const result = await ran(mesh.get('a'), 'b', ['no-such-command-anywhere'])
    expect(result.exitCode).toBe(127)
    expect(result.task).toMatchObject({ state: 'failed', reason: 'cannot_start', node: 'b' })
    expect(result.task?.['error']).toContain('no-such-command-anywhere')
    expect((await ran(mesh.get('a'), 'b', ['echo', 'fine'])).output).toBe('fine\n')
  })

  it('a command finds the variables of its machine, and the home folder of the account, here and there', async () => {
    const script = 'pwd; echo $PLACE $USER $PYTHONUNBUFFERED $(echo $PATH | sed "s|^[^:]*/exec/bin:||")'
    const { homedir, username } = userInfo()
    for (const on of ['a', 'b'])
      expect((await ran(mesh.get('a'), on, ['sh', '-c', script])).output).toBe(
        `${homedir}\n${on} ${username} 1 /usr/bin:/bin\n`,
      )
  })

  it('a command inherits no open file of the database', async () => {
    const { output } = await ran(mesh.get('b'), 'b', ['ls', '-l', '/proc/self/fd/'])
    expect(output).toContain(' 1 -> ')
    expect(output).not.toContain('/db/')
  })

  it('what a command leaves running is ended and named', async () => {
    const result = await ran(mesh.get('a'), 'b', ['sh', '-c', 'sleep 1234 & echo $!'])
    expect(result).toMatchObject({ exitCode: 0, task: { state: 'completed' } })
    expect(result.task?.['left']).toEqual([{ pid: Number(result.output), command: 'sleep 1234' }])
    expect(await processesOf(result.taskId)).toEqual([])
  })

  it('a command that prints 256 MiB is streamed whole, with bounded memory at both ends', async () => {
    const { pid: submitter } = await mesh.status('a')
    const { pid: worker } = await mesh.status('b')
    let bytes = 0
    let peak = 0
    let lastSample = 0
    const samples: Promise<void>[] = []
    const sample = async (pid: number): Promise<void> => {
      peak = Math.max(peak, await residentMiB(pid))
    }
    const command = ['head', '-c', String(256 * MiB), '/dev/zero']
    const exitCode = await mesh.get('a').runRaw('b', command, (length) => {
      bytes += length
      if (bytes - lastSample < 8 * MiB) return
      lastSample = bytes
      samples.push(sample(submitter), sample(worker))
    })
    await Promise.all(samples)
    expect(exitCode).toBe(0)
    expect(bytes).toBe(256 * MiB)
    expect(samples.length).toBeGreaterThan(20)
    expect(peak).toBeLessThan(360)
  })

  it('a command that ignores SIGTERM still ends when its task is cancelled', async () => {
    let cancel: Promise<string> | undefined
    const script = `trap '' TERM; echo deaf; while true; do sleep 0.1; done`
    const result = await ran(mesh.get('a'), 'b', ['bash', '-c', script], (output, taskId) => {
      if (output.includes('deaf')) cancel ??= mesh.get('a').cli(['cancel', taskId])
    })
    await cancel
    expect(result.task).toMatchObject({ state: 'cancelled' })
    await untilTerminated(result.taskId)
  })
})
