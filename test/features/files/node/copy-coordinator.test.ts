import { beforeEach, expect, it } from 'vitest'
import { CodedError, type PeerId, present } from '../../../../src/base/index.ts'
import { CopyScene } from './copy-scene.ts'

const HALF = { files: 0, filesTotal: 1, bytes: 50, bytesTotal: 100 }
const ALL = { files: 1, bytes: 100 }

let scene: CopyScene

beforeEach(() => {
  scene = new CopyScene()
})

const codeOf = (end: 'ended' | CodedError): string => (end === 'ended' ? end : end.code)

it('2 nodes: a file comes here, its progress is told, and the source offers it only so long', async () => {
  const copy = scene.copy('attic:notes', 'papers/')
  const transfer = await scene.transfer()
  expect(transfer).toMatchObject({ at: 'desk', to: '/home/papers/notes' })
  expect([...scene.served]).toEqual(['attic /home/notes'])
  transfer.report(HALF)
  await scene.time.run(1000)
  transfer.resolve(ALL)
  expect(await scene.end(copy)).toBe('ended')
  expect(copy.notices).toEqual([
    { type: 'progress', ...HALF },
    { type: 'copied', ...ALL, from: 'attic', to: 'desk', path: '/home/papers/notes' },
  ])
  await scene.time.until('the offer has ended', () => scene.served.size === 0)
})

it('2 nodes: a file goes to another node, also when this machine does not lend itself', async () => {
  const copy = scene.copy('notes', 'attic:')
  const transfer = await scene.transfer()
  expect(transfer.at).toBe('attic')
  transfer.resolve(ALL)
  expect(await scene.end(copy)).toBe('ended')
  expect(copy.notices).toMatchObject([{ type: 'copied', from: 'desk', to: 'attic' }])
  expect(scene.events).toEqual(['desk: attic link:files_read', 'attic: desk link:files_written'])
  await scene.time.until('the offer has ended', () => scene.served.size === 0)
})

it('3 nodes: a file goes from one node to another, and this one only asks', async () => {
  const copy = scene.copy('attic:notes', 'nas:')
  const transfer = await scene.transfer()
  expect([transfer.at, [...scene.served]]).toEqual(['nas', ['attic /home/notes']])
  transfer.resolve(ALL)
  expect(await scene.end(copy)).toBe('ended')
})

it('3 nodes: only the node that gets the files may read them from a machine that does not lend itself', async () => {
  const copy = scene.copy('notes', 'attic:')
  const transfer = await scene.transfer()
  expect(codeOf(await scene.end(scene.copy('desk:notes', '.', 'nas')))).toBe('files.not_lent')
  expect(codeOf(await scene.end(scene.copy('desk:notes', 'attic:', 'nas')))).toBe('files.not_lent')
  transfer.resolve(ALL)
  expect(await scene.end(copy)).toBe('ended')
})

it.each([
  ['attic:notes', '.'],
  ['notes', 'attic:'],
])(
  '2 nodes: `populi lend off` on the other machine refuses %s to %s, and ends it while it runs',
  async (from, to) => {
    const attic = present(scene.remotes.get('attic'), 'attic')
    const running = scene.copy(from, to)
    const transfer = await scene.transfer()
    transfer.report(HALF)
    attic.lends = false
    // The source closes the connection.
    await scene.time.run(500)
    transfer.reject(new CodedError('files.process_lost'))
    expect(codeOf(await scene.end(running))).toBe('files.not_lent')
    expect(scene.served.size).toBe(0)
    expect(codeOf(await scene.end(scene.copy(from, to)))).toBe('files.not_lent')
  },
)

it('2 nodes: quarantine of either machine refuses a copy', async () => {
  for (const name of ['desk', 'attic'] as const) {
    scene = new CopyScene()
    const peer = `12D3KooW${name.padEnd(44, name)}` as PeerId
    scene.adminStates.set(peer, { isQuarantined: true, isRetired: false, maintenance: undefined })
    expect(codeOf(await scene.end(scene.copy('attic:notes', '.')))).toBe('files.barred')
  }
})

it('2 nodes: a copy goes on at the same place when the other node is back after a restart', async () => {
  const copy = scene.copy('notes', 'attic:')
  const first = await scene.transfer()
  first.report(HALF)
  await scene.time.run(1000)
  scene.restart('attic')
  const second = await scene.transfer(2)
  expect(second.to).toBe(first.to)
  second.resolve(ALL)
  expect(await scene.end(copy)).toBe('ended')
  expect(copy.notices.map(({ type }) => type)).toEqual(['progress', 'copied'])
})

it('2 nodes: a lost connection to the source is told, and the copy goes on', async () => {
  const copy = scene.copy('attic:notes', '.')
  const first = await scene.transfer()
  first.report(HALF)
  await scene.time.run(500)
  first.reject(new CodedError('net.disconnected', { peer: 'attic' }))
  const second = await scene.transfer(2)
  second.resolve(ALL)
  expect(await scene.end(copy)).toBe('ended')
  expect(copy.notices).toContainEqual({ type: 'waiting', node: 'attic' })
})

it('2 nodes: Ctrl-C ends the copy at the other node', async () => {
  const copy = scene.copy('notes', 'attic:')
  const { signal } = await scene.transfer()
  copy.leave()
  expect(await scene.end(copy)).toBe('ended')
  await scene.time.until('the transfer has ended', () => signal?.aborted === true)
})

it('2 nodes: a copy that nobody asks about any more ends', async () => {
  scene.copy('notes', 'attic:')
  const { signal } = await scene.transfer()
  scene.restart('desk')
  scene.network.link(
    ...(['desk', 'attic'].map((name) => `12D3KooW${name.padEnd(44, name)}`) as [PeerId, PeerId]),
    false,
  )
  await scene.time.run(20_000)
  expect(signal?.aborted).toBe(false)
  await scene.time.run(20_000)
  expect(signal?.aborted).toBe(true)
})

it('1 node: mistakes are told before anything happens', async () => {
  expect(codeOf(await scene.end(scene.copy('a', 'b')))).toBe('files.all_here')
  expect(codeOf(await scene.end(scene.copy('cellar:a', 'b')))).toBe('task.no_such_node')
  expect(codeOf(await scene.end(scene.copy('attic:missing', 'b')))).toBe('files.absent')
  expect(scene.transfers).toEqual([])
})
