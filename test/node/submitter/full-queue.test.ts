import { expect, it } from 'vitest'
import { LIMITS } from '../../../src/base/index.ts'
import { SizedMesh } from '../support/sized-mesh.ts'

const start = () => SizedMesh.start(['a', 'b', 'w'], { w: { cores: 2 } })

/** `run --files` is detached, and has a reader. */
async function expectCommandsRun(mesh: SizedMesh): Promise<void> {
  const { submitter } = mesh.scene.mesh.get('a').node
  const request = {
    argv: ['sleep', '1'],
    on: 'w',
    cwd: undefined,
    env: {},
    timeoutMs: undefined,
    fallback: 'none' as const,
  }
  for (const attached of [true, false]) {
    const command = submitter.submit({ ...request, attached }, async () => undefined)
    expect(await mesh.scene.finish(command)).toMatchObject({ state: 'completed' })
  }
}

it('3 nodes: a full queue refuses a submission until a task has ended, and commands still run', async () => {
  const mesh = await start()
  const submit = () => mesh.submit('a', 'forever', { cores: 2 }, { on: 'w', fallback: 'none' })
  for (let count = 1; count < LIMITS.submitterTasksMax; count++) submit()
  const last = submit()
  expect(submit).toThrow(expect.objectContaining({ code: 'task.too_many' }))
  await expectCommandsRun(mesh)
  last.cancel()
  await mesh.scene.finish(last)
  expect(submit).not.toThrow()
})

it('3 nodes: commands run on a worker for whose slots submitted tasks wait', async () => {
  const mesh = await start()
  for (let count = 0; count < 2 * LIMITS.workerTasksMax; count++)
    mesh.submit('a', 'forever', undefined, { on: 'w', fallback: 'none' })
  await mesh.time.run(3000)
  await expectCommandsRun(mesh)
})
