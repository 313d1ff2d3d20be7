/**
 * The layout of the keys. The first byte of a key names its section, the rest names the record. Numbers are big-endian,
 * so that the order of the bytes is the order of the log. A prefix is never given a second meaning.
 */
import { type LogIndex, logIndex, tryOrUndefined } from '../base/index.ts'

/** The parts of the store, in the order in which the ledger lists their fingerprints. Add new sections at the end. */
export const SECTIONS = [
  'hardState',
  'entries',
  'applied',
  'state',
  'submitterJournal',
  'workerJournal',
  'meta',
  'base',
  'rejoin',
] as const
export type Section = (typeof SECTIONS)[number]

export const SECTION_KEY_PREFIX: Readonly<Record<Section | 'format' | 'ledger', number>> = {
  format: 0x01,
  ledger: 0x02,
  hardState: 0x10,
  entries: 0x11,
  base: 0x12,
  applied: 0x20,
  state: 0x21,
  submitterJournal: 0x30,
  workerJournal: 0x31,
  meta: 0x40,
  rejoin: 0x41,
}

export const ENTRY_KEY_BYTES = 9
const HALF = 2 ** 32
const UTF8_STRICT = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** The key for a section that holds a single record. */
export function singletonKey(section: Section | 'format' | 'ledger'): Uint8Array {
  return Uint8Array.of(SECTION_KEY_PREFIX[section])
}

export function buildNamedRecordKey(section: Section, name: string): Uint8Array {
  const key = Buffer.allocUnsafe(1 + Buffer.byteLength(name))
  key[0] = SECTION_KEY_PREFIX[section]
  key.write(name, 1)
  return key
}

/** The name in a key. `undefined` when the bytes are not UTF-8, which this program never writes. */
export function parseKeyName(key: Uint8Array): string | undefined {
  return tryOrUndefined(() => UTF8_STRICT.decode(key.subarray(1)))
}

export function entryKey(index: number): Uint8Array {
  const key = Buffer.allocUnsafe(ENTRY_KEY_BYTES)
  writeEntryKey(key, index)
  return key
}

/** Writes the key of an entry to the front of `bytes`. */
export function writeEntryKey(bytes: Buffer, index: number): void {
  bytes[0] = SECTION_KEY_PREFIX.entries
  writeUint64(bytes, 1, index)
}

/** The index in a key that `entryKey` made. `undefined` when the key has another shape. */
export function parseEntryKey(key: Uint8Array): LogIndex | undefined {
  if (key.length !== ENTRY_KEY_BYTES) return undefined
  const index = readUint64(new DataView(key.buffer, key.byteOffset), 1)
  return index <= Number.MAX_SAFE_INTEGER ? logIndex(index) : undefined
}

/** Writes a counter as 8 bytes. Two 32-bit halves are cheaper than a BigInt. */
export function writeUint64(bytes: Buffer, at: number, value: number): void {
  bytes.writeUInt32BE(Math.floor(value / HALF), at)
  bytes.writeUInt32BE(value % HALF, at + 4)
}

export function readUint64(view: DataView, at: number): number {
  return view.getUint32(at) * HALF + view.getUint32(at + 4)
}
