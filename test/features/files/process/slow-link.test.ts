/** What saves round trips and bytes: replies through the nodes, differences of lists, and compression. */
import { randomBytes } from 'node:crypto'
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { zstdCompressSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { encode, KiB, MiB, Random } from '../../../../src/base/index.ts'
import { ByteReader } from '../../../../src/features/files/process/transfer/byte-reader.ts'
import { AdaptiveCompressor } from '../../../../src/features/files/process/transfer/compression.ts'
import { DeltaBasis, encodeDelta } from '../../../../src/features/files/process/transfer/delta.ts'
import {
  encodeTransferMessage,
  TRANSFER_MESSAGE,
} from '../../../../src/features/files/process/transfer/wire.ts'
import { Household } from './household.ts'
import { contentOf, Pair, write } from './support.ts'

const read = (folder: string, path: string) => readFileSync(join(folder, path), 'utf8')
const packed = (content: Uint8Array) =>
  encodeTransferMessage(TRANSFER_MESSAGE.packed, zstdCompressSync(content))

test('an edit and a small result need no connection between the files processes', async () => {
  const home = new Household()
  home.refusesConnections = true
  for (const text of ['one', 'two']) {
    write(home.folder, { 'main.sh': text, 'lib/same.sh': 'same' })
    const begun = await home.begin('attic', await home.submit())
    expect(read(begun.folder, 'main.sh')).toBe(text)
    writeFileSync(join(begun.folder, 'result'), text)
    await home.end(begun)
    await home.fetch(begun)
    expect(read(home.folder, 'result')).toBe(text)
  }
})

test('files that are too large for the reply follow over a connection', async () => {
  const home = new Household()
  write(home.folder, { 'main.sh': 'small', 'data.bin': randomBytes(MiB), 'data.csv': '1,2,3\n'.repeat(MiB) })
  const begun = await home.begin('attic', await home.submit())
  expect(contentOf(begun.folder)).toEqual(contentOf(home.folder))
  expect(home.openings[0]).toBeLessThan(KiB)
})

test('a file that is attached with its old content keeps its time in the copy, so that make leaves it alone', async () => {
  const home = new Household()
  write(home.folder, { 'main.c': 'int main;' })
  const first = await home.begin('attic', await home.submit())
  await home.end(first)
  await home.fetch(first)
  const before = statSync(join(first.folder, 'main.c'))
  const second = await home.begin('attic', await home.submit())
  expect(statSync(join(second.folder, 'main.c'))).toMatchObject({ ino: before.ino, mtimeMs: before.mtimeMs })
})

test('the result of a member reaches the other copies of its worker without crossing the link again', async () => {
  const home = new Household()
  write(home.folder, { 'main.sh': 'gzip' })
  const { task: partOf } = await home.submit()
  const [one, other] = [
    await home.begin('attic', { task: '101', partOf }),
    await home.begin('attic', { task: '102', partOf }),
  ]
  const content = randomBytes(40 * KiB)
  writeFileSync(join(other.folder, 'photo.gz'), content)
  for (const member of [one, other]) await home.end(member)
  await home.fetch(other)
  home.refusesConnections = true
  const next = await home.begin('attic', { task: '103', partOf })
  expect(next.folder).toBe(one.folder)
  expect(readFileSync(join(next.folder, 'photo.gz')).equals(content)).toBe(true)
  expect(home.openings.at(-1)).toBeLessThan(KiB)
})

test('a reply for a tree that was opened again since is refused, because the numbers of its files may differ', async () => {
  const home = new Household()
  write(home.folder, { 'data.bin': randomBytes(MiB) })
  const { task } = await home.submit()
  const request = { folderId: 'desk-project', name: 'project', execution: task }
  const hello = await home.call('attic', 'takeCopy', request)
  const fill = home.served(
    'desk',
    { kind: 'sent', task },
    async (from) => {
      await home.call('desk', 'answerHello', { id: from.id, hello })
      return home.call('attic', 'fill', { ...request, from })
    },
    hello,
  )
  await expect(fill).rejects.toMatchObject({ code: 'net.files_interrupted' })
})

test('a transfer copies text, zeros and random bytes, whole and as a difference', async () => {
  const pair = new Pair()
  const mixed = Buffer.concat([Buffer.from('row\n'.repeat(MiB)), Buffer.alloc(MiB), randomBytes(2 * MiB)])
  for (const last of [1, 2]) {
    write(pair.folder, { mixed: mixed.fill(last, MiB, 2 * MiB), empty: '' })
    const { folder } = await pair.fill(await pair.offer())
    await pair.target.call('releaseCopy', { execution: pair.execution('first') })
    expect(readFileSync(join(folder, 'mixed')).equals(mixed)).toBe(true)
  }
})

test('200 seeded edits of a list are restored from their difference, which is far smaller than the list', () => {
  const random = new Random(1)
  const old = Buffer.from(Array.from({ length: 20_000 }, () => `file-${random.integer(0, 1e9)}`).join('\0'))
  const basis = new DeltaBasis(old)
  expect(basis.checksums.checksums.length).toBeLessThan(old.length / 50)
  for (let round = 0; round < 200; round++) {
    const at = random.integer(0, old.length)
    const added = Buffer.alloc(random.integer(0, 99), round)
    const now = Buffer.concat([old.subarray(0, at), added, old.subarray(at + random.integer(0, 99))])
    const delta = encodeDelta(now, basis.checksums)
    expect(basis.apply(delta, MiB).equals(now)).toBe(true)
    expect(delta.length).toBeLessThan(old.length / 20)
  }
})

test('a difference cannot name missing chunks, or grow beyond its limit', () => {
  const basis = new DeltaBasis(Buffer.alloc(KiB))
  expect(() => basis.apply(encode([[0, 99]]), MiB)).toThrow('a chunk that does not exist')
  expect(() => basis.apply(encode(Array(9).fill([0, 1])), KiB)).toThrow('more than 1024 bytes')
})

test.each([
  ['holds more than a pack', packed(Buffer.alloc(2 * MiB)), 'holds more than'],
  ['is no zstd', encodeTransferMessage(TRANSFER_MESSAGE.packed, Buffer.from('text')), 'is damaged'],
  ['is empty', packed(Buffer.alloc(0)), 'is empty'],
  ['ends inside a header', packed(Buffer.alloc(3)), 'ends too early'],
])('a compressed message that %s is refused', async (_, bytes, reason) => {
  await expect(ByteReader.of(bytes).header()).rejects.toThrow(reason)
})

test('compression gets harder on a slow link, and ends on a fast one', () => {
  const levelAfter = (roundTripMs: number, waitedMs: number) => {
    const compressor = new AdaptiveCompressor(roundTripMs)
    for (let pack = 0; pack < 40; pack++) compressor.onSent(MiB, waitedMs, compressor.level * 5)
    return compressor.level
  }
  expect([levelAfter(1, 400), levelAfter(1, 9), levelAfter(60, 0)]).toEqual([9, 3, 0])
})

test('random bytes are sent as they are, and text after them shrinks again', async () => {
  const compressor = new AdaptiveCompressor(60)
  const [noise, text] = [randomBytes(64 * KiB), Buffer.from('row\n'.repeat(16 * KiB))]
  expect(await compressor.pack(noise)).toBe(noise)
  compressor.onSent(noise.length, 400)
  expect((await compressor.pack(text)).length).toBeLessThan(KiB)
})
