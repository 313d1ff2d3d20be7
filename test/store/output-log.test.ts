/** Output logs on the disk in memory. Whatever happens between append and read, a read returns what was appended. */

import { expect, test } from 'vitest'
import { MemoryDisk, openMemoryStores } from '../../simulations/world/memory-disk.ts'
import { CodedError, LIMITS, present, Random } from '../../src/base/index.ts'
import type { OutputBounds } from '../../src/store/output-log.ts'
import { SegmentedLogs } from '../../src/store/output-logs.ts'
import type { OutputLog, OutputPiece } from '../../src/task/index.ts'

const SMALL: OutputBounds = { logBytesMax: 2000, logsBytesMax: 5000, segmentBytes: 200 }
/** The size of a frame's header. */
const HEADER_BYTES = 8

const openOn = (disk: MemoryDisk, bounds: Partial<OutputBounds> = SMALL): Promise<SegmentedLogs> =>
  SegmentedLogs.open({ files: disk.outputs.worker.open(), bounds })

const text = (pieces: readonly OutputPiece[]): string =>
  Buffer.concat(pieces.map(({ chunk }) => chunk)).toString()

const bytes = (length: number, fill = 'x'): Buffer => Buffer.alloc(length, fill)

async function allOf(log: OutputLog): Promise<string> {
  return text(await log.read(0, Number.MAX_SAFE_INTEGER))
}

async function codeOf(work: Promise<unknown>): Promise<string> {
  try {
    await work
    return 'done'
  } catch (thrown) {
    if (thrown instanceof CodedError) return thrown.code
    throw thrown
  }
}

test('both streams come back in the order of their arrival, from any byte on', async () => {
  const log = await (await openOn(new MemoryDisk())).open('a')
  await log.append('stdout', Buffer.from('one '))
  await log.append('stderr', Buffer.from('two '))
  await log.append('stdout', Buffer.from('three'))
  expect([log.begin, log.end]).toEqual([0, 13])
  const pieces = await log.read(2, 100)
  expect(pieces.map(({ stream, offset, chunk }) => [stream, offset, Buffer.from(chunk).toString()])).toEqual([
    ['stdout', 2, 'e '],
    ['stderr', 4, 'two '],
    ['stdout', 8, 'three'],
  ])
  expect(await log.read(13, 100)).toEqual([])
})

test('a read returns about as many bytes as requested, and the next one continues where it ended', async () => {
  const log = await (await openOn(new MemoryDisk(), { logBytesMax: 1e6 })).open('a')
  for (let at = 0; at < 300; at += 1) await log.append('stdout', Buffer.from(`${at},`))
  let read = ''
  for (let next = 0; next < log.end;) {
    const pieces = await log.read(next, 50)
    expect(pieces[0]?.offset).toBe(next)
    const got = text(pieces)
    expect(got.length).toBeGreaterThanOrEqual(Math.min(50, log.end - next))
    expect(got.length).toBeLessThan(60)
    read += got
    next += got.length
  }
  expect(read).toBe(Array.from({ length: 300 }, (_, at) => `${at},`).join(''))
})

test('appends of one turn share one write, and one frame when they belong to the same stream', async () => {
  const disk = new MemoryDisk()
  const writes: number[] = []
  disk.outputs.worker.beforeWrite = async (length) => void writes.push(length)
  const log = await (await openOn(disk)).open('a')
  const chunks = Array.from({ length: 50 }, () => bytes(1))
  await Promise.all(chunks.map((chunk) => log.append('stdout', chunk)))
  expect(writes).toEqual([50 + HEADER_BYTES])
})

test('appends during a write share the next one', async () => {
  const disk = new MemoryDisk()
  const writes: number[] = []
  const gate = Promise.withResolvers<void>()
  disk.outputs.worker.beforeWrite = async (length) => {
    writes.push(length - HEADER_BYTES)
    await gate.promise
  }
  const log = await (await openOn(disk)).open('a')
  const first = log.append('stdout', bytes(10))
  while (writes.length === 0) await Promise.resolve()
  const others = [1, 2, 3].map((length) => log.append('stdout', bytes(length)))
  expect(log.end).toBe(0)
  gate.resolve()
  await Promise.all([first, ...others])
  expect(writes).toEqual([10, 6])
  expect(log.end).toBe(16)
})

test('a chunk that is longer than a frame and than one write comes back whole', async () => {
  const log = await (await openOn(new MemoryDisk(), {})).open('a')
  const long = Buffer.from(
    Uint8Array.from({ length: 3 * LIMITS.outputFrameBytesMax + 5 }, (_, at) => at % 251),
  )
  await Promise.all(Array.from({ length: 7 }, () => log.append('stderr', long)))
  const pieces = await log.read(0, Number.MAX_SAFE_INTEGER)
  expect(Buffer.concat(pieces.map(({ chunk }) => chunk)).equals(Buffer.concat(Array(7).fill(long)))).toBe(
    true,
  )
})

test.each(['one stream', 'both streams in turn'])(
  'a log at its limit, %s: the newest output is whole, the oldest segment is removed, and `begin` shows it',
  async (kind) => {
    const disk = new MemoryDisk()
    const log = await (await openOn(disk)).open('a')
    for (let at = 0; at < 500; at += 1)
      await log.append(kind === 'one stream' || at % 2 === 0 ? 'stdout' : 'stderr', bytes(10))
    expect(log.end).toBe(5000)
    expect(log.begin).toBeLessThanOrEqual(5000 - SMALL.logBytesMax)
    expect(log.begin).toBeGreaterThan(5000 - SMALL.logBytesMax - SMALL.segmentBytes)
    const pieces = await log.read(0, Number.MAX_SAFE_INTEGER)
    expect(pieces[0]?.offset).toBe(log.begin)
    expect(text(pieces)).toHaveLength(5000 - log.begin)
  },
)

test('trimming frees whole segments before the offset, and never the newest', async () => {
  const disk = new MemoryDisk()
  const log = await (await openOn(disk)).open('a')
  for (let at = 0; at < 100; at += 1) await log.append('stdout', bytes(10))
  const { begin } = log
  await log.trim(begin + 1)
  expect(log.begin).toBe(begin)
  await log.trim(500)
  expect(log.begin).toBeGreaterThan(400)
  expect(log.begin).toBeLessThanOrEqual(500)
  await log.trim(log.end)
  expect(disk.outputs.worker.files.size).toBe(1)
  expect((await (await openOn(disk)).open('a')).end).toBe(1000)
})

test('all logs at their limit: the log with the oldest last write gives way first, and keeps its end', async () => {
  const disk = new MemoryDisk()
  const logs = await openOn(disk)
  for (const key of ['a', 'b', 'c', 'd'])
    for (let at = 0; at < 75; at += 1) await (await logs.open(key)).append('stdout', bytes(10))
  await logs.close()
  const kept = await Promise.all(
    ['a', 'b', 'c', 'd'].map(async (key) => {
      const { begin, end } = await logs.open(key)
      return [end, end - begin]
    }),
  )
  expect(kept).toEqual([
    [750, 510],
    [750, 750],
    [750, 750],
    [750, 750],
  ])
  await (await logs.open('e')).append('stdout', bytes(1100))
  await logs.close()
  const again = await openOn(disk)
  const first = await again.open('a')
  expect([first.begin, first.end, await allOf(first)]).toEqual([750, 750, ''])
  expect((await again.open('b')).begin).toBeGreaterThan(0)
  expect((await again.open('d')).begin).toBe(0)
})

test('a log without output has no file; a removed log has none either, and can be started again', async () => {
  const disk = new MemoryDisk()
  const logs = await openOn(disk)
  const log = await logs.open('Task/7 ünd so')
  expect([await logs.keys(), disk.outputs.worker.files.size]).toEqual([[], 0])
  await log.append('stdout', bytes(3))
  expect(await logs.open('Task/7 ünd so')).toBe(log)
  expect(await (await openOn(disk)).keys()).toEqual(['Task/7 ünd so'])
  const [name] = [...disk.outputs.worker.files.keys()]
  expect(name).toMatch(/^[a-z0-9_%-]+\.\d{16}\.out$/)
  const removing = logs.remove('Task/7 ünd so')
  const anew = await logs.open('Task/7 ünd so')
  await removing
  expect([anew.end, disk.outputs.worker.files.size]).toEqual([0, 0])
  expect(await codeOf(log.append('stdout', bytes(1)))).toBe('operation.cancelled')
  await anew.append('stdout', bytes(1))
  expect(await (await openOn(disk)).keys()).toEqual(['Task/7 ünd so'])
  await logs.remove('never there')
})

test('a full disk costs the output that arrives meanwhile; later the log continues after the gap', async () => {
  const disk = new MemoryDisk()
  const problems: unknown[] = []
  const files = disk.outputs.worker.open()
  const logs = await SegmentedLogs.open({ files, onProblem: (error) => problems.push(error) })
  const log = await logs.open('a')
  expect(await log.append('stdout', Buffer.from('before '))).toBe(true)
  disk.setWrites('full')
  for (const length of [5, 6]) expect(await log.append('stdout', bytes(length))).toBe(false)
  expect(problems).toMatchObject([{ code: 'store.write_failed' }])
  expect([log.end, await allOf(log)]).toEqual([18, 'before '])
  disk.setWrites('sound')
  await log.append('stdout', Buffer.from('after'))
  for (const found of [log, await (await openOn(disk)).open('a')]) {
    const pieces = await found.read(0, Number.MAX_SAFE_INTEGER)
    expect(pieces.map(({ offset }) => offset)).toEqual([0, 18])
    expect([found.end, text(pieces)]).toEqual([23, 'before after'])
  }
  expect(disk.outputs.worker.files.size).toBe(2)
})

test('a write that fails half-way leaves nothing that is read as output, even after a crash', async () => {
  const disk = new MemoryDisk()
  const folder = disk.outputs.worker
  const log = await (await openOn(disk)).open('a')
  await log.append('stdout', Buffer.from('one '))
  folder.beforeWrite = async () => {
    const [[name, content] = ['', Buffer.alloc(0)]] = folder.files
    folder.files.set(name, Buffer.concat([content, content, content]))
    throw new CodedError('store.write_failed', { path: name, reason: 'EIO' })
  }
  expect(await log.append('stdout', bytes(3))).toBe(false)
  folder.beforeWrite = undefined
  await log.append('stdout', Buffer.from('two '))
  expect(await allOf(log)).toBe('one two ')
  expect(folder.bytes).toBe(2 * (HEADER_BYTES + 4))
  expect(await allOf(await (await openOn(disk)).open('a'))).toBe('one two ')
})

test('bytes that will never arrive are a gap, in the order of the calls', async () => {
  const disk = new MemoryDisk()
  const log = await (await openOn(disk)).open('a')
  await Promise.all([
    log.append('stdout', Buffer.from('one')),
    log.skip(10),
    log.append('stderr', Buffer.from('two')),
    log.skip(5),
  ])
  expect(log.end).toBe(21)
  const pieces = await log.read(0, Number.MAX_SAFE_INTEGER)
  expect(pieces.map(({ stream, offset }) => [stream, offset])).toEqual([
    ['stdout', 0],
    ['stderr', 13],
  ])
  expect(await log.read(16, 10)).toEqual([])
  const again = await (await openOn(disk)).open('a')
  expect([again.begin, again.end, await allOf(again)]).toEqual([0, 16, 'onetwo'])
})

test('any number of gaps leaves the number of files bounded', async () => {
  const disk = new MemoryDisk()
  const log = await (await openOn(disk, {})).open('a')
  for (let at = 0; at < LIMITS.outputLogSegmentsMax + 50; at += 1) {
    await log.append('stdout', bytes(1))
    await log.skip(1)
  }
  expect(disk.outputs.worker.files.size).toBe(LIMITS.outputLogSegmentsMax)
  expect(log.begin).toBe(100)
})

test('a flipped bit is never returned: it costs the rest of its segment, and the reader sees the gap', async () => {
  const disk = new MemoryDisk()
  const folder = disk.outputs.worker
  const whole = 'a'.repeat(600)
  const log = await (await openOn(disk)).open('a')
  for (let at = 0; at < 60; at += 1) await log.append('stdout', bytes(10, 'a'))
  const [name, sound] = present([...folder.files].at(1), 'second segment')
  for (let bit = 0; bit < sound.length * 8; bit += 7) {
    const damaged = Buffer.from(sound)
    damaged[bit >> 3] = present(damaged[bit >> 3], 'byte') ^ (1 << (bit & 7))
    folder.files.set(name, damaged)
    const pieces = await (await (await openOn(disk)).open('a')).read(0, Number.MAX_SAFE_INTEGER)
    for (const { offset, chunk } of pieces)
      expect(Buffer.from(chunk).toString()).toBe(whole.slice(offset, offset + chunk.length))
    expect(text(pieces).length).toBeLessThan(600)
    expect(text(pieces).length).toBeGreaterThanOrEqual(600 - 120)
  }
})

test('a flipped bit in the newest segment looks like a torn end at the start; later it is an error', async () => {
  const disk = new MemoryDisk()
  const folder = disk.outputs.worker
  const log = await (await openOn(disk)).open('a')
  for (const word of ['one', 'two']) await log.append('stdout', Buffer.from(word))
  const [[name, content] = ['', Buffer.alloc(0)]] = folder.files
  const damaged = Buffer.from(content)
  damaged[content.length - 1] = 0
  folder.files.set(name, damaged)
  expect(await codeOf(log.read(3, 10))).toBe('store.corrupt')
  expect(await allOf(await (await openOn(disk)).open('a'))).toBe('one')
})

test('the stores of a node keep the output of submitter and worker apart, also over a crash', async () => {
  const disk = new MemoryDisk()
  const { outputs } = await openMemoryStores(disk)
  await (await outputs.submitter.open('a')).append('stdout', bytes(2, 's'))
  await (await outputs.worker.open('a')).append('stdout', bytes(3, 'w'))
  disk.crash()
  const again = await openMemoryStores(disk)
  expect(await allOf(await again.outputs.submitter.open('a'))).toBe('ss')
  expect(await allOf(await again.outputs.worker.open('a'))).toBe('www')
  await again.close()
})

/** The expected contents of a log: every byte ever printed, with its stream, and whether the disk accepted it. */
class Model {
  streams: (OutputPiece['stream'] | undefined)[] = []
  content = Buffer.alloc(0)

  /** @param stream `undefined` when the byte is missing */
  append(stream: OutputPiece['stream'] | undefined, chunk: Buffer): void {
    this.content = Buffer.concat([this.content, chunk])
    for (let at = 0; at < chunk.length; at += 1) this.streams.push(stream)
  }

  /** The bytes from this offset on did not reach the disk. */
  lose(from: number): void {
    this.streams.fill(undefined, from)
  }

  cut(end: number): void {
    this.content = this.content.subarray(0, end)
    this.streams.length = end
  }

  /**
   * Checks that read and missing bytes add up: each byte comes in its place, and no byte that the disk accepted is left
   * out.
   */
  expectPieces(pieces: readonly OutputPiece[], from: number, to?: number): void {
    let at = from
    const expectGap = (end: number): void =>
      expect(this.streams.slice(at, end).every((stream) => stream === undefined)).toBe(true)
    for (const { stream, offset, chunk } of pieces) {
      expectGap(offset)
      const end = offset + chunk.length
      expect(Buffer.from(chunk).equals(this.content.subarray(offset, end))).toBe(true)
      expect(new Set(this.streams.slice(offset, end))).toEqual(new Set([stream]))
      at = end
    }
    if (to !== undefined) expectGap(to)
  }
}

test.each(Array.from({ length: 60 }, (_, at) => at + 1))(
  'seed %i: appends, gaps, reads, trims, full disks, restarts, and crashes that cut at any byte',
  async (seed) => {
    const random = new Random(seed)
    const disk = new MemoryDisk()
    const folder = disk.outputs.worker
    const model = new Model()
    let log = await (await openOn(disk)).open('a')
    const appendSome = (): Promise<boolean>[] =>
      Array.from({ length: random.integer(1, 4) }, () => {
        const stream = random.float() < 0.5 ? 'stdout' : 'stderr'
        const chunk = bytes(random.integer(1, 90)).map(() => random.integer(0, 255)) as Buffer
        model.append(stream, Buffer.from(chunk))
        return log.append(stream, chunk)
      })
    for (let step = 0; step < 200; step += 1) {
      const { begin, end } = log
      switch (random.integer(0, 7)) {
        case 0:
        case 1: {
          expect(new Set(await Promise.all(appendSome()))).toEqual(new Set([true]))
          expect(log.end).toBe(model.content.length)
          // Only missing bytes of the newest output may lie before the beginning.
          model.expectPieces([], Math.max(begin, log.end - SMALL.logBytesMax), log.begin)
          break
        }
        case 2: {
          const from = random.integer(0, end)
          const pieces = await log.read(from, random.integer(1, 400))
          model.expectPieces(pieces, Math.max(from, begin))
          if (pieces.length === 0) model.expectPieces([], Math.max(from, begin), end)
          break
        }
        case 3: {
          const before = random.integer(begin, end)
          await log.trim(before)
          expect(log.begin).toBeLessThanOrEqual(before)
          expect(log.begin).toBeGreaterThanOrEqual(begin)
          break
        }
        case 4: {
          disk.setWrites('full')
          expect(new Set(await Promise.all(appendSome()))).toEqual(new Set([false]))
          expect(log.end).toBe(model.content.length)
          model.lose(end)
          disk.setWrites('sound')
          break
        }
        case 5: {
          log = await (await openOn(disk)).open('a')
          // Missing bytes at the end are not recorded on the disk, so the caller has to report them again.
          model.expectPieces([], log.end, end)
          await log.skip(end - log.end)
          expect([log.begin, log.end]).toEqual([Math.min(begin, log.begin), end])
          break
        }
        case 6: {
          const reached = Promise.withResolvers<void>()
          folder.beforeWrite = () => {
            reached.resolve()
            return new Promise(() => undefined)
          }
          void appendSome()
          await reached.promise
          disk.crash({ outputBytes: random.integer(0, 400) })
          folder.beforeWrite = undefined
          log = await (await openOn(disk)).open('a')
          expect(log.end).toBeLessThanOrEqual(model.content.length)
          if (log.end < end) model.expectPieces([], log.end, end)
          model.cut(Math.max(log.end, end))
          await log.skip(model.content.length - log.end)
          expect(log.begin).toBeGreaterThanOrEqual(begin)
          break
        }
        case 7: {
          const missing = random.integer(1, 300)
          await log.skip(missing)
          model.append(undefined, Buffer.alloc(missing))
          break
        }
      }
    }
    model.expectPieces(await log.read(0, Number.MAX_SAFE_INTEGER), log.begin, log.end)
  },
)
