/**
 * Checks a table file of LevelDB from the first byte to the last.
 *
 * LevelDB stores a CRC-32C with every block but verifies it only on request, which `level` does not offer. And a
 * damaged key does worse than return a wrong value: LevelDB's compaction *aborts the process* over keys that are out of
 * order. So the tables are checked before LevelDB opens them: the footer names the index, the index names the blocks,
 * every block has its checksum, and together they fill the file without a gap.
 *
 * Layout (doc/table_format.md of LevelDB): blocks, each followed by a type byte and a masked CRC-32C of both; the
 * filter, metaindex and index block likewise; a footer of 48 bytes. Nothing is compressed, because `level-engine.ts`
 * turns compression off.
 */
import { maskedCrc32c } from './crc32c.ts'
import { LevelDbByteReader } from './level-bytes.ts'

const FOOTER_BYTES = 48
const MAGIC = 0xdb47_7524_8b80_fb57n
const TRAILER_BYTES = 5

/** The offset and size of a block's contents, without the trailer. */
interface Handle {
  readonly offset: number
  readonly size: number
}

interface TableContents {
  readonly damage: readonly string[]
  /** The data blocks with a valid checksum. */
  readonly blocks: readonly Buffer[]
}

export function parseLevelDbTable(file: Buffer): TableContents {
  if (file.length < FOOTER_BYTES) return unreadable('too short for a table')
  if (file.readBigUInt64LE(file.length - 8) !== MAGIC) return unreadable('the footer')
  const body = file.subarray(0, -FOOTER_BYTES)
  const footer = new LevelDbByteReader(file.subarray(-FOOTER_BYTES))
  const meta = readHandle(footer)
  const index = readHandle(footer)
  const metaHandles = meta && handlesIn(body, meta)
  const data = index && handlesIn(body, index)
  if (meta === undefined || metaHandles === undefined || index === undefined || data === undefined)
    return unreadable('the index')
  const handles = [meta, ...metaHandles, index, ...data]
  const whole = new Set(handles.filter((handle) => isWhole(body, handle)))
  const blocks = data.filter((handle) => whole.has(handle)).map((handle) => contentsOf(body, handle))
  return { damage: damagedBlocks(body.length, handles, whole), blocks }
}

function unreadable(what: string): TableContents {
  return { damage: [what], blocks: [] }
}

/** Lists each block that fails its checksum or does not begin where the previous one ended. */
function damagedBlocks(
  bodyBytes: number,
  handles: readonly Handle[],
  whole: ReadonlySet<Handle>,
): readonly string[] {
  const damage: string[] = []
  let end = 0
  for (const handle of handles.toSorted((left, right) => left.offset - right.offset)) {
    if (handle.offset !== end || !whole.has(handle)) damage.push(`the block at byte ${end}`)
    end = handle.offset + handle.size + TRAILER_BYTES
  }
  if (end !== bodyBytes) damage.push(`the block at byte ${end}`)
  return damage
}

function contentsOf(body: Buffer, { offset, size }: Handle): Buffer {
  return body.subarray(offset, offset + size)
}

function isWhole(body: Buffer, { offset, size }: Handle): boolean {
  const crcAt = offset + size + 1
  if (crcAt + 4 > body.length) return false
  return body.readUInt32LE(crcAt) === maskedCrc32c(body.subarray(offset, crcAt))
}

/** Reads the block locations listed in an index block. Returns `undefined` if that block fails its checksum or cannot be parsed. */
function handlesIn(body: Buffer, block: Handle): readonly Handle[] | undefined {
  const entries = isWhole(body, block) ? parseLevelDbBlock(contentsOf(body, block)) : undefined
  const handles: Handle[] = []
  for (const { value } of entries ?? []) {
    const handle = readHandle(new LevelDbByteReader(value))
    if (handle === undefined) return undefined
    handles.push(handle)
  }
  return entries && handles
}

interface BlockEntry {
  readonly key: Buffer
  readonly value: Buffer
}

/**
 * The entries of a block. Each key is stored without the part that it shares with the previous one. The block ends with
 * restart points and their number.
 * @returns `undefined` when the block cannot be read.
 */
export function parseLevelDbBlock(block: Buffer): readonly BlockEntry[] | undefined {
  if (block.length < 4) return undefined
  const restarts = block.readUInt32LE(block.length - 4)
  const entriesEnd = block.length - 4 - 4 * restarts
  if (entriesEnd < 0) return undefined
  const bytes = new LevelDbByteReader(block.subarray(0, entriesEnd))
  const entries: BlockEntry[] = []
  let before = Buffer.alloc(0)
  while (!bytes.atEnd) {
    const shared = bytes.varint()
    const ownBytes = bytes.varint()
    const valueBytes = bytes.varint()
    const own = bytes.take(ownBytes)
    const value = bytes.take(valueBytes)
    if (shared === undefined || shared > before.length || own === undefined || value === undefined)
      return undefined
    before = Buffer.concat([before.subarray(0, shared), own])
    entries.push({ key: before, value })
  }
  return entries
}

function readHandle(bytes: LevelDbByteReader): Handle | undefined {
  const offset = bytes.varint()
  const size = bytes.varint()
  return offset === undefined || size === undefined ? undefined : { offset, size }
}
