import { expect, it } from 'vitest'
import { SharedCopies } from '../../../../src/features/files/node/shared-copies.ts'
import { VirtualTime } from '../../../node/support/virtual-time.ts'

/** Members 1 and 2 run for `ranMs` and end together. */
async function endTogether(ranMs: number) {
  const time = new VirtualTime()
  const copies = new SharedCopies({ scheduler: time, client: { call: async () => true } as never })
  const steps: string[] = []
  const step = (name: string) => async () => ({ folder: `${steps.push(name)}` }) as never
  const member = (taskId: number) =>
    ({ taskId, leaseId: 1, idempotencyKey: 'key', work: { command: { files: { shared: '7' } } } }) as never
  const start = async (id: number) => {
    await copies.enter(member(id), new AbortController().signal, step(`${id} fills`))
    copies.started(member(id))
  }
  await start(1)
  await start(2)
  await time.run(ranMs)
  for (const id of [1, 2]) void copies.leave(member(id), step(`${id} leaves`))
  await time.run(20)
  return { time, steps, start }
}

it('when short members end together, the next one joins their copy', async () => {
  const { time, steps, start } = await endTogether(10)
  await start(3)
  await time.run(1)
  expect(steps).toEqual(['1 fills', '1 leaves', '2 leaves'])
})

it('the last member leaves without a successor', async () => {
  const { time, steps } = await endTogether(10)
  await time.run(100)
  expect(steps).toContain('2 leaves')
})

it('an old copy is not kept open, so that its results are downloaded', async () => {
  const { steps, start } = await endTogether(6000)
  await start(3)
  expect(steps).toEqual(['1 fills', '1 leaves', '2 leaves', '3 fills'])
})
