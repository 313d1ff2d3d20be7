import { beforeEach, expect, it } from 'vitest'
import { type PeerId, present, silentLogger } from '../../../../src/base/index.ts'
import { KeptFilesManager } from '../../../../src/features/files/node/kept-files-manager.ts'
import type { CleanUpRequest } from '../../../../src/features/files/process/copies/task-file-storage.ts'
import type { NewEvent } from '../../../../src/node/events/node-events.ts'
import { Rpc } from '../../../../src/node/peers/rpc.ts'
import { VirtualNetwork, VirtualTransport } from '../../../node/support/virtual-network.ts'
import { Incarnation, VirtualTime } from '../../../node/support/virtual-time.ts'

const DESK = `12D3KooW${'desk'.repeat(11)}` as PeerId
const ATTIC = `12D3KooW${'atic'.repeat(11)}` as PeerId
const NAMES = new Map([
  [DESK, 'desk'],
  [ATTIC, 'attic'],
])

let time: VirtualTime
let lends: boolean
let space: number
let cleanUps: CleanUpRequest[]
let events: NewEvent[]
let nodes: Map<PeerId, KeptFilesManager>

beforeEach(() => {
  time = new VirtualTime()
  const network = new VirtualNetwork(time)
  lends = true
  space = 7
  cleanUps = []
  events = []
  nodes = new Map([DESK, ATTIC].map((self) => [self, nodeAt(self, network)]))
  for (const node of nodes.values())
    node.start(() => ({ executions: ['7-1-key'], folderIds: ['copy'], tasks: ['9'], unfinished: [] }))
})

function nodeAt(self: PeerId, network: VirtualNetwork): KeptFilesManager {
  const life = new Incarnation(time)
  const transport = new VirtualTransport(self, life, network)
  network.attach(transport)
  const size = { files: 2, bytes: 10 }
  const at = time.wall() - 5000
  return new KeptFilesManager({
    transport,
    scheduler: life,
    clock: life,
    clockHistory: { spans: () => [] },
    logger: silentLogger,
    rpc: new Rpc(transport, life, silentLogger),
    remote: {
      remoteExecute: true,
      leaseGating: true,
      because: [],
      get lends() {
        return lends
      },
    },
    adminState: () => ({ isQuarantined: false, isRetired: false, maintenance: undefined }),
    nameOf: (peer: PeerId) => NAMES.get(peer) ?? peer,
    registry: {
      names: () => [...NAMES.values()],
      peerOf: (name: string) => [...NAMES].find(([, known]) => known === name)?.[0],
      list: () => [...NAMES.keys()].map((peer) => ({ peer })),
    },
    events: { record: (event: never) => events.push(event) },
    client: {
      spaceWhenEmpty: () => undefined,
      cleanUp: async (request: never) => {
        cleanUps.push(request)
        return { copies: 1, bytes: 10, results: ['8-2-secret'], repositories: [], caches: [] }
      },
      call: async () => ({
        copies: [{ id: `${DESK.slice(-12)}-1f`, name: 'thesis', ...size, usedUnixMs: at, isTaken: false }],
        results: [{ id: 'x', execution: '4711-3-secret', ...size, sinceUnixMs: at, leftMs: 55_000 }],
        disk: { totalBytes: 100, freeBytes: 50 },
        roomBytes: space,
      }),
    },
  } as never)
}

async function ask(deletes: boolean): Promise<unknown> {
  let answer: unknown
  present(nodes.get(DESK), 'desk')
    .ask({ on: 'attic', deletes })
    .then(
      (view) => {
        answer = view
      },
      (error: unknown) => {
        answer = error
      },
    )
  await time.until('the answer', () => answer !== undefined)
  return answer
}

it('2 nodes: the list of the other node names folders and tasks, but not the secret with which results are fetched', async () => {
  const view = await ask(false)
  expect(view).toMatchObject({
    node: 'attic',
    copies: [{ name: 'thesis', of: 'desk', files: 2, bytes: 10, isTaken: false }],
    results: [{ taskId: '4711', files: 2, bytes: 10 }],
    roomBytes: 7,
  })
  expect(JSON.stringify(view)).not.toContain('secret')
  expect(cleanUps).toEqual([])
})

it('2 nodes: a node that does not lend itself shows nothing and deletes nothing', async () => {
  lends = false
  expect(await ask(true)).toMatchObject({ code: 'files.not_lent' })
  expect(cleanUps).toEqual([])
})

it('2 nodes: all copies that no command needs are deleted when a user says so', async () => {
  expect(await ask(true)).toMatchObject({ deleted: { copies: 1, bytes: 10 } })
  expect(cleanUps).toMatchObject([{ executions: ['7-1-key'], folderIds: ['copy'], tasks: ['9'] }])
})

it('1 node: deletes nothing before it knows its tasks, even if a task needs space', async () => {
  expect(await nodeAt(DESK, new VirtualNetwork(time)).cleanUp(1)).toEqual({ copies: 0, bytes: 0 })
  expect(cleanUps).toEqual([])
})

it('1 node: looks every hour, and records results that nobody has fetched in time', async () => {
  await time.run(3_700_000)
  // Both nodes scan once after their start, and once an hour.
  expect(cleanUps.map(({ copiesMin }) => copiesMin)).toEqual([0, 0, 0, 0])
  expect(events[0]).toMatchObject({ type: 'task:files_deleted', detail: { taskId: '8', at: 'worker' } })
})

it('1 node: tells its room as soon as it was measured, and measures it again after a task', async () => {
  const attic = present(nodes.get(ATTIC), 'attic')
  expect(attic.roomBytes).toBeUndefined()
  await ask(false)
  expect(attic.roomBytes).toBe(7)
  // Results waited there, and may have gone home by now.
  space = 60
  attic.taskEnded()
  await time.run(29_000)
  expect(attic.roomBytes).toBe(7)
  await time.run(2000)
  expect(attic.roomBytes).toBe(60)
})
