/** Ctrl-C in `populi run` lets the command save its work. */
import { mkdtemp, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { processesOf } from './support/conditions.ts'
import { interruptedRun } from './support/interrupted-run.ts'
import { TestMesh, taskShape } from './support/mesh.ts'

describe('2 real nodes: after Ctrl-C', () => {
  let mesh: TestMesh

  beforeAll(async () => {
    mesh = await TestMesh.form(['desk', 'attic'], { POPULI_LEASE_TTL_MS: '30000' })
  })

  afterAll(() => mesh?.end())

  async function saving(...options: readonly string[]) {
    const folder = await mkdtemp(join(mesh.folder, 'project-'))
    await writeFile(join(folder, 'data'), 'x')
    const flag = join(folder, 'flag')
    const run = await interruptedRun(mesh.get('desk'), ['--on', 'attic', ...options], flag, folder)
    await expect.poll(() => run.printed.out).toBe('ready\nsaving\n')
    return { ...run, finish: () => writeFile(flag, '') }
  }

  const taskOf = (id: string) => mesh.get('desk').json(taskShape, ['task', id])

  it.each([[[]], [['--files']]])('with %j the command saves, and `run` dies of SIGINT', async (options) => {
    const { printed, ended, taskId, finish } = await saving(...options)
    await finish()
    expect(await ended).toBe('SIGINT')
    expect(printed.out).toBe('ready\nsaving\nsaved\n')
    expect(await taskOf(taskId)).toMatchObject({ state: 'cancelled', exitCode: 0 })
  })

  it('a second Ctrl-C returns, and the command goes on saving', async () => {
    const { child, ended, taskId, finish } = await saving()
    // Two signals that arrive together count as one.
    await expect.poll(() => child.kill('SIGINT')).toBe(false)
    expect(await ended).toBe('SIGINT')
    expect(await taskOf(taskId)).toMatchObject({ state: 'running' })
    await finish()
    await expect.poll(() => taskOf(taskId)).toMatchObject({ state: 'cancelled', exitCode: 0 })
  })

  it('`populi cancel` ends the command with SIGTERM', async () => {
    const { ended, taskId } = await saving()
    expect(await mesh.get('desk').cli(['cancel', taskId])).toContain('cancelled on attic: ended by SIGTERM')
    expect(await ended).toBe('SIGINT')
    expect(await processesOf(taskId)).toEqual([])
  })
})
