import { expect, test } from 'vitest'
import { CodedError } from '../../src/base/index.ts'
import type { CliDeps } from '../../src/cli/index.ts'
import { cli, SOUND } from './support.ts'

test('store check: what is there, and that it is sound', async () => {
  expect(await cli(['store', 'check'])).toMatchObject({
    code: 0,
    out: `store      /data/db
size       4096 bytes
batches    12 written, 12 known to be acknowledged
log        7 entries up to 7, after 0 compacted
term       3
committed  6
applied    6
records    state 2, submitterJournal 0, workerJournal 1, meta 3
result     sound
`,
  })
})

test('store check: damage is named, all of it for programs, and the exit code says so', async () => {
  const damage = Array.from({ length: 30 }, (_, at) => `raft entry ${at + 1}`)
  const deps = { checkStore: async () => ({ ...SOUND, damage }) }
  const { code, out } = await cli(['store', 'check'], { deps })
  expect(code).toBe(6)
  expect(out).toContain('damage     raft entry 1\n')
  expect(out).toContain('damage     and 6 more\n')
  expect(out).toContain('result     damaged: `populi store rejoin` replaces the store\n')
  const json = await cli(['store', 'check', '--json'], { deps })
  expect(JSON.parse(json.out)).toMatchObject({ damage })
  expect(json.code).toBe(6)
})

test('store rejoin: where the old store is, what was lost, and what comes next', async () => {
  const lost = ['/data/db is damaged: worker journal record']
  const deps = { rejoinStore: async () => ({ movedTo: '/data/db.damaged', store: SOUND, lost }) }
  const { out, err } = await cli(['store', 'rejoin'], { deps })
  expect(out).toBe(
    'The store was replaced by a new one.\nThe old store was moved to /data/db.damaged.\nLost: /data/db is damaged: worker journal record\n',
  )
  expect(err).toContain('populi up')
})

test('store rejoin: what its owner must know before it begins anew all the same', async () => {
  const forced: boolean[] = []
  const rejoinStore: CliDeps['rejoinStore'] = async (path, { force = false } = {}) => {
    forced.push(force)
    if (!force) throw new CodedError('store.needs_this_vote', { path })
    return { movedTo: undefined, store: SOUND, lost: [] }
  }
  const refused = await cli(['store', 'rejoin'], { deps: { rejoinStore } })
  expect(refused.code).toBe(4)
  expect(refused.err).toContain('`populi store rejoin --force`')
  expect(refused.err).toContain('then the mesh has no leader')
  expect((await cli(['store', 'rejoin', '--force'], { deps: { rejoinStore } })).code).toBe(0)
  expect(forced).toEqual([false, true])
})

test('store without a command, or with an unknown one, is wrong use', async () => {
  expect((await cli(['store'])).code).toBe(2)
  expect((await cli(['store', 'mend'])).code).toBe(2)
})
