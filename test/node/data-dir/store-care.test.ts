import { mkdtemp, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { encode, logIndex, type PeerId, term } from '../../../src/base/index.ts'
import { initNode } from '../../../src/library/index.ts'
import { storePath } from '../../../src/node/data-dir/folder.ts'
import { checkStore, resetStoreForRejoin } from '../../../src/node/data-dir/store-care.ts'
import { openStores } from '../../../src/store/index.ts'

const OTHERS = ['b', 'c'].map((name) => `12D3KooW${name.repeat(44)}` as PeerId)

describe('`populi store rejoin`', () => {
  let dataDir: string
  let self: PeerId

  beforeEach(async () => {
    dataDir = join(await mkdtemp(join(tmpdir(), 'populi-care-')), 'node')
    self = (await initNode({ dataDir, nodeId: 'desk' })).peerId
  })

  afterEach(() => rm(join(dataDir, '..'), { recursive: true, force: true }))

  it('refuses a sound store, also a second time, and changes nothing in it', async () => {
    await voters([self, ...OTHERS])
    await expect(resetStoreForRejoin(dataDir)).rejects.toMatchObject({ code: 'store.sound' })
    expect(await checkStore(dataDir)).toMatchObject({ isRejoining: false, log: { lastIndex: 3 } })
    await resetStoreForRejoin(dataDir, { force: true })
    await expect(resetStoreForRejoin(dataDir)).rejects.toMatchObject({ code: 'store.sound' })
  })

  it('refuses the damaged store of the only voter: nobody could take it back', async () => {
    await damage()
    await expect(resetStoreForRejoin(dataDir)).rejects.toMatchObject({ code: 'store.needs_this_vote' })
    await expect(resetStoreForRejoin(dataDir, { force: true })).resolves.toMatchObject({
      store: { isRejoining: true },
    })
  })

  it('takes the damaged store of one of three voters', async () => {
    await voters([self, ...OTHERS])
    await damage()
    await expect(resetStoreForRejoin(dataDir)).resolves.toMatchObject({
      store: { isRejoining: true, damage: [] },
    })
  })

  it('takes a store of which nothing is left: only the others know whether they need this node', async () => {
    await rm(storePath(dataDir), { recursive: true })
    await expect(resetStoreForRejoin(dataDir)).resolves.toMatchObject({ store: { isRejoining: true } })
  })

  async function voters(list: readonly PeerId[]): Promise<void> {
    const stores = await openStores(storePath(dataDir), { create: false })
    const configuration = { voters: [...list].sort(), votersOutgoing: [], learners: [], leave: 'auto' }
    const entry = { index: logIndex(3), term: term(1), kind: 'configuration' as const }
    await stores.log.append({ hardState: undefined, entries: [{ ...entry, data: encode(configuration) }] })
    await stores.close()
  }

  /** Destroys the high-water mark. Everything else can be read. */
  async function damage(): Promise<void> {
    const mark = join(dataDir, 'db.mark')
    await writeFile(mark, Buffer.alloc((await stat(mark)).size))
  }
})
