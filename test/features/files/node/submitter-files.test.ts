import { beforeEach, expect, it } from 'vitest'
import { CodedError, type PeerId, silentLogger } from '../../../../src/base/index.ts'
import { SubmitterFiles } from '../../../../src/features/files/node/submitter-files.ts'
import type { FilesClient, ScanSummary } from '../../../../src/features/files/process/index.ts'
import type { Rpc } from '../../../../src/node/peers/rpc.ts'
import { unpredictableTaskIds } from '../../../../src/node/submitter/task-ids.ts'
import type { TaskRecord } from '../../../../src/task/index.ts'
import { VirtualNetwork, VirtualTransport } from '../../../node/support/virtual-network.ts'
import { Incarnation, VirtualTime } from '../../../node/support/virtual-time.ts'

const SENT = { files: 3, bytes: 9_700_000_000 }
const REQUEST = {
  argv: ['make'],
  env: {},
  cwd: undefined,
  timeoutMs: undefined,
  folder: { path: '/home/anna/dir', also: [], deletes: false },
}

let leftOut: ScanSummary['leftOut']
let told: number | undefined
let answer: () => number
let asked: string[]
let forgotten: number
let home: SubmitterFiles
let time: VirtualTime
/** The times at which the worker was told that the results are home. */
let released: number[]
/** How many of these messages are lost. */
let lost: number

beforeEach(() => {
  time = new VirtualTime()
  const client = {
    call: async (operation: string) => (operation === 'scan' ? { ...SENT, leftOut } : ++forgotten),
  }
  leftOut = []
  told = undefined
  answer = () => 0
  asked = []
  forgotten = 0
  released = []
  lost = 0
  home = new SubmitterFiles({
    client: client as unknown as FilesClient,
    rpc: { request } as unknown as Rpc,
    scheduler: time,
    transport: new VirtualTransport('12D3KooWdesk' as never, new Incarnation(time), new VirtualNetwork(time)),
    logger: silentLogger,
    taskIds: unpredictableTaskIds,
    findUnfinishedServer: () => undefined,
    recordOf: () => undefined,
    listAwaited: () => undefined,
    listTasks: () => [],
    lacksLiveResults: () => false,
    findTask: () => expect.unreachable(),
    catchUp: async () => undefined,
    freeSpaces: {
      told: () => told,
      ask: async (node) => {
        asked.push(node)
        return answer()
      },
    },
  })
})

async function request(): Promise<Uint8Array> {
  released.push(time.now())
  if (released.length <= lost) throw new CodedError('net.peer_unreachable', { peer: 'attic' })
  return new Uint8Array()
}

const sizeOn = async (on: string | undefined) => (await home.scan({ ...REQUEST, on })).request.folderBytes

it('gives placement the size of the folder', async () => {
  expect(await sizeOn(undefined)).toBe(SENT.bytes)
  expect(await sizeOn('nas')).toBe(SENT.bytes)
  told = SENT.bytes
  expect(await sizeOn('nas')).toBe(SENT.bytes)
  expect(asked).toEqual([])
})

it('names what a command needs and what stays here, as a shell reads it', async () => {
  leftOut = [{ path: 'my tools', because: 'ignored', by: '.gitignore' }]
  await expect(home.scan({ ...REQUEST, argv: ['my tools/run'], on: undefined })).rejects.toMatchObject({
    message: 'my tools is not uploaded, but the command needs it',
    hint: "`--with 'my tools'` uploads it",
  })
})

it('forgets the folder of a command that is not run', async () => {
  expect((await home.measure({ ...REQUEST, on: undefined })).request.folderBytes).toBe(SENT.bytes)
  expect(forgotten).toBe(1)
})

it('refuses a folder that does not fit on the requested node, which is asked before', async () => {
  told = 5_000_000_000
  answer = () => 6_000_000_000
  const refused = home.scan({ ...REQUEST, on: 'nas' })
  await expect(refused).rejects.toMatchObject({
    code: 'files.no_room_there',
    exitCode: 4,
    message: 'nas has 6.0 GB of free space for files, and this folder needs 9.7 GB',
    hint: '`populi files --on nas` shows what can go there',
  })
  expect([asked, forgotten]).toEqual([['nas'], 1])
})

it('leaves the decision to placement when the node has made room, or does not answer', async () => {
  told = 0
  answer = () => SENT.bytes
  expect(await sizeOn('nas')).toBeUndefined()
  answer = () => {
    throw new CodedError('net.peer_unreachable', { peer: 'nas' })
  }
  expect(await sizeOn('nas')).toBeUndefined()
  expect(forgotten).toBe(0)
})

const RECORD = {
  taskId: '7',
  idempotencyKey: 'key',
  attempt: { peer: '12D3KooWattic', leaseId: 3 },
} as unknown as TaskRecord

it('the worker is told that the results are home until it has heard that', async () => {
  lost = 2
  home.forget(RECORD)
  await time.run(600_000)
  expect(released).toHaveLength(3)
})

it('the worker of an earlier attempt is told as well', async () => {
  home.release(RECORD, {
    number: 1,
    peer: 'nas' as PeerId,
    nodeId: 'nas' as never,
    outputBase: 0,
    outputBytes: 0,
  })
  await time.run(10)
  expect(released).toHaveLength(1)
})

it('but not for ever', async () => {
  lost = Number.POSITIVE_INFINITY
  home.forget(RECORD)
  await time.run(3_600_000)
  expect((released.at(-1) ?? 0) - (released[0] ?? 0)).toBeLessThan(600_000)
})
