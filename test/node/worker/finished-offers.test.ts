import { expect, it } from 'vitest'
import { LIMITS, unixMs } from '../../../src/base/index.ts'
import { FinishedOfferCache } from '../../../src/node/worker/finished-offers.ts'
import { OfferJournal } from '../../../src/node/worker/offer-journal.ts'
import type { JournalWrite } from '../../../src/task/index.ts'
import { VirtualTime } from '../support/virtual-time.ts'

it('keys beyond the bound go, the oldest first, from memory and from disk', async () => {
  const written: JournalWrite[] = []
  const journal = new OfferJournal({
    load: () => Promise.resolve([]),
    write: (records) => {
      written.push(...records)
      return Promise.resolve()
    },
  })
  const finished = new FinishedOfferCache(journal, new VirtualTime())
  for (let at = 0; at <= LIMITS.finishedOffersKeptMax; at++)
    finished.add(`key-${at}`, { at: unixMs(at), mayBeLeft: false })
  expect(finished.get('key-0')).toBeUndefined()
  expect(finished.get('key-1')).toMatchObject({ at: 1, mayBeLeft: false })
  await journal.flush()
  expect(written).toEqual([{ key: 'key-0', value: undefined }])
})

it('a jump of the wall clock forgets no key', () => {
  const journal = new OfferJournal({ load: async () => [], write: async () => undefined })
  const finished = new FinishedOfferCache(journal, new VirtualTime())
  finished.add('before', { at: unixMs(0), mayBeLeft: false })
  finished.add('after', { at: unixMs(60 * LIMITS.finishedOfferKeptMs), mayBeLeft: false })
  expect(finished.get('before')).toBeDefined()
})

it('a note rides on the next write that somebody waits for, as it is then', async () => {
  const batches: (readonly JournalWrite[])[] = []
  const journal = new OfferJournal({
    load: () => Promise.resolve([]),
    write: (records) => {
      batches.push(records)
      return Promise.resolve()
    },
  })
  let value = new Uint8Array([1])
  journal.track('a', () => value)
  journal.track('b', () => value)
  value = new Uint8Array([2])
  await journal.write('b', new Uint8Array([3]))
  await journal.flush()
  expect(batches).toEqual([
    [
      { key: 'b', value: new Uint8Array([3]) },
      { key: 'a', value: new Uint8Array([2]) },
    ],
  ])
})
