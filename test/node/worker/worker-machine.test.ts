/** What a worker does about its machine for a command: it asks the login shell, and warns of a suspend. */
import { beforeEach, expect, it, vi } from 'vitest'
import { type ScriptedSubmitter, WorkerWorld } from '../support/worker-world.ts'

let world: WorkerWorld
let home: ScriptedSubmitter

beforeEach(async () => {
  world = await WorkerWorld.start()
  home = await world.submitter()
})

it('a command waits for the login shell, unless it belongs to a guest', async () => {
  const answer = Promise.withResolvers<void>()
  const refresh = vi.fn(() => answer.promise)
  world.loginPath = { refresh, markStale: () => undefined }
  const guest = await world.submitter('guest')
  await world.restart()
  const started = (): readonly unknown[] => world.executor.specs.map(({ argv }) => argv[1])
  home.offer(1, ['sleep', '1000'])
  guest.offer(2, ['sleep', '2000'])
  await world.time.run(50)
  expect([started(), refresh.mock.calls]).toEqual([['2000'], [['sleep']]])
  answer.resolve()
  await world.time.run(50)
  expect(started()).toEqual(['2000', '1000'])
})

it('a command that has run long enough gets a warning, once', async () => {
  const printed = (): readonly string[] =>
    home.all('remote_task_output').map(({ chunk }) => Buffer.from(chunk).toString())
  home.offer(1, ['sleep', '60000'])
  const seen: number[] = []
  for (const _ of [1, 2, 3]) {
    await world.time.run(600)
    world.worker.warnOnce('careful', 1000)
    await world.time.run(100)
    seen.push(printed().length)
  }
  expect([seen, printed()]).toEqual([[0, 1, 1], ['careful\n']])
})
