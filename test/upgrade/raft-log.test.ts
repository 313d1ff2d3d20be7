/** One log that a released node has written, migrated by replicas that are at different points of it. */

import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { HttpClient } from '../../bootstrap/testbeds/legacy/http-client.ts'
import { joining, LegacyClient } from '../../bootstrap/testbeds/legacy/legacy-client.ts'
import { RELEASES, SINCE_0_2 } from '../../bootstrap/testbeds/released/releases.ts'
import { type AuthorityAnswer, AuthorityStateMachine } from '../../src/authority/index.ts'
import { logIndex, present } from '../../src/base/index.ts'
import { migrateLog, upgradeStateRecords } from '../../src/features/migrations/node/log/index.ts'
import { storePath } from '../../src/node/index.ts'
import type { Entry, SavedLog } from '../../src/raft/index.ts'
import { type NodeStores, openStores } from '../../src/store/index.ts'
import { LegacyProgram } from './support/legacy-program.ts'
import type { Machine } from './support/machine.ts'
import { ReleasedMachines } from './support/released-machines.ts'
import { selectOldestAndNewest } from './support/tested-releases.ts'

const EMPTY = { appliedIndex: logIndex(0), records: new Map() }

/** @returns the answers, by index. Those of grants hold the fencing tokens. */
function applyAll(machine: AuthorityStateMachine, entries: readonly Entry[]): Map<number, AuthorityAnswer> {
  const answers = new Map<number, AuthorityAnswer>()
  for (const { index, term, kind, data } of entries.filter((one) => one.index > machine.appliedIndex)) {
    if (kind === 'command') answers.set(index, machine.apply(index, term, data).answer)
    else machine.skip(index)
  }
  return answers
}

const readRows = (machine: AuthorityStateMachine): Map<string, Uint8Array> =>
  new Map(machine.takeChanges().map(({ key, value }) => [key, present(value, 'a new row')]))

async function withStores<Result>(
  path: string,
  create: boolean,
  work: (stores: NodeStores) => Promise<Result>,
) {
  const stores = await openStores(path, { create })
  return work(stores).finally(() => stores.close())
}

/** Names that begin with U+FEFF, which version 0.1 wrote in another way than it read them. */
async function useByteOrderMarks({ facadeUrl }: Machine): Promise<void> {
  const http = new HttpClient(facadeUrl)
  const client = new LegacyClient((what) => http.send(what))
  await client.grant('\ufefftray', 'printer')
  await client.grant('tray', 'printer')
  await client.join(joining('\ufeff\ufeff\ufeffplotter'))
  http.close()
}

describe.each(selectOldestAndNewest(RELEASES))('the Raft log of version $version', (release) => {
  let released: ReleasedMachines
  let ReleasedStateMachine: typeof AuthorityStateMachine
  let log: SavedLog

  beforeAll(async () => {
    released = await ReleasedMachines.of(release)
    const source = join(dirname(released.program), '../../src/authority/index.ts')
    ReleasedStateMachine = (await import(source)).AuthorityStateMachine
    const desk = released.add('desk')
    await desk.cli(['init', '--node-id', 'desk'])
    await desk.up()
    const legacy = await LegacyProgram.join(desk, [desk])
    await useByteOrderMarks(desk)
    await legacy.end()
    await desk.end('SIGKILL')
    await desk.up()
    if (SINCE_0_2.includes(release)) {
      const add = ['schedule', 'add', 'note', '--cron', '0 0 29 2 *', '--on', 'desk']
      await desk.cli([...add, '--', 'echo', 'first'])
      await desk.cli(['schedule', 'run', '-f', 'note'])
      await desk.cli([...add, '--replace', '--', 'echo', 'second'])
    }
    await released.add('attic').join(desk)
    await desk.end('SIGKILL')
    log = await withStores(storePath(desk.dataDir), false, (stores) => stores.log.load())
  })

  afterAll(() => released?.end())

  /** A replica that has applied the log up to `applied`, has compacted half of that, and has three more entries that are not committed. */
  async function migrateReplica(applied: number) {
    const path = join(released.folder, `replica-${applied}`)
    const machine = new ReleasedStateMachine(EMPTY)
    applyAll(machine, log.entries.slice(0, applied))
    const hardState = { ...present(log.hardState, 'a hard state'), commitIndex: logIndex(applied) }
    const before = await withStores(path, true, async (stores) => {
      await stores.log.append({ hardState, entries: log.entries.slice(0, applied + 3) })
      await stores.state.commit(logIndex(applied), machine.takeChanges())
      const last = log.entries[Math.floor(applied / 2) - 1]
      if (last !== undefined) await stores.log.compact({ ...log.base, index: last.index, term: last.term })
      return stores.log.load()
    })
    // The second run is that after a power cut.
    for (const _ of [1, 2]) await withStores(path, false, (stores) => migrateLog({ stores }))
    return withStores(path, false, async (stores) => ({
      before,
      after: await stores.log.load(),
      state: await stores.state.load(),
    }))
  }

  it('replicas at every point of it keep indexes, terms and votes, and reach the state and the answers of the release', async () => {
    const original = new ReleasedStateMachine(EMPTY)
    const answers = applyAll(original, log.entries)
    const records = upgradeStateRecords([...readRows(original)])
    const expected = new AuthorityStateMachine({ ...EMPTY, records })
    expect(expected.leases()).toEqual(original.leases())
    expect([...expected.legacy.nodes.values()]).toEqual([...original.legacy.nodes.values()])

    const replicas = []
    for (let applied = 0; applied <= log.entries.length; applied++)
      replicas.push(await migrateReplica(applied))
    // Each entry comes from another leader, which has migrated it alone.
    const entries = replicas.slice(1).map(({ after }, at) =>
      present(
        after.entries.find(({ index }) => index === at + 1),
        'the last applied entry',
      ),
    )
    const outline = (saved: SavedLog) => ({
      ...saved,
      entries: saved.entries.map(({ index, term }) => [index, term]),
    })
    for (const [applied, { before, after, state }] of replicas.entries()) {
      expect(outline(after)).toEqual(outline(before))
      expect(after.entries).toEqual(entries.slice(after.base.index, applied + 3))
      expect(state.appliedIndex).toBe(applied)
      const machine = new AuthorityStateMachine(state)
      for (const [index, answer] of applyAll(machine, entries)) expect(answer).toEqual(answers.get(index))
      expect(machine.records()).toEqual(expected.records())
    }
  })
})
