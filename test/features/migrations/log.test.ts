import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { encode, logIndex, term } from '../../../src/base/index.ts'
import { migrateLog } from '../../../src/features/migrations/node/log/index.ts'
import { openStores } from '../../../src/store/index.ts'

it('a node that must rejoin, and so may not append, has its state migrated and still must rejoin', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'populi-migration-'))
  const stores = await openStores(join(folder, 'db'), { create: true })
  onTestFinished(() => stores.close().then(() => rm(folder, { recursive: true })))
  const data = encode(['peer-a', null, 5, { type: 'feature.enable', feature: 'own_keys' }])
  await stores.log.append({
    hardState: { term: term(1), vote: undefined, commitIndex: logIndex(1) },
    entries: [{ index: logIndex(1), term: term(1), kind: 'command', data }],
  })
  await stores.state.commit(logIndex(1), [{ key: 'feature/own_keys', value: encode([1]) }])
  await stores.rejoin.begin()
  await migrateLog({ stores })
  expect([(await stores.state.load()).records.size, stores.rejoin.reason]).toEqual([0, 'older'])
})
