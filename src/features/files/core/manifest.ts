/**
 * Encodes a list of entries. The columnar format keeps half a million entries small, and takes far less time than a
 * scan of the disk. Equal lists have equal bytes, so one hash tells whether anything has changed.
 */
import { z } from 'zod'
import { bytesSchema, CodedError, decode, encode, LIMITS } from '../../../base/index.ts'
import { type Entry, linkStaysInside } from './entry.ts'
import { impliedMode, toModeField } from './modes.ts'

const KINDS = ['folder', 'file', 'link'] as const
const KIND = { folder: 0, file: 1, link: 2 } as const
const KIND_BITS = 3
const EXECUTABLE = 4
const FRESH = 8
const PRIVATE = 16
const OPTIONAL = 32
const RESULT = 64
const IGNORED = 128
const NUMBERS = 4

const columnsSchema = z.strictObject({
  kinds: bytesSchema,
  /** All paths and link targets, each NUL-terminated. */
  texts: bytesSchema,
  /** Size, modification time, change time and inode of each file, as 64-bit floats. */
  numbers: bytesSchema,
  /** The `mode` of each entry as a 16-bit number, or 0. Absent if no entry has one. */
  modes: bytesSchema.optional(),
  /** The modification time of each link as a 64-bit float, or 0. Absent if no link has one. */
  linkTimes: bytesSchema.optional(),
})

export function encodeManifest(entries: readonly Entry[]): Uint8Array {
  const kinds = new Uint8Array(entries.length)
  const numbers = new Float64Array(entries.length * NUMBERS)
  const modes = new Uint16Array(entries.length)
  const linkTimes: number[] = []
  const texts: string[] = []
  let at = 0
  for (const [index, entry] of entries.entries()) {
    texts.push(entry.path)
    kinds[index] = flagsOf(entry)
    if (entry.kind === 'link') {
      texts.push(entry.target)
      linkTimes.push(entry.mtimeMs ?? 0)
    } else modes[index] = entry.mode ?? 0
    if (entry.kind !== 'file') continue
    numbers[at++] = entry.size
    numbers[at++] = entry.mtimeMs
    numbers[at++] = entry.ctimeMs
    numbers[at++] = entry.ino
  }
  texts.push('')
  return encode({
    kinds,
    texts: new TextEncoder().encode(texts.join('\0')),
    numbers: new Uint8Array(numbers.buffer, 0, at * Float64Array.BYTES_PER_ELEMENT),
    ...(modes.some(Boolean) && { modes: new Uint8Array(modes.buffer) }),
    ...(linkTimes.some(Boolean) && { linkTimes: new Uint8Array(Float64Array.from(linkTimes).buffer) }),
  })
}

function flagsOf(entry: Entry): number {
  if (entry.kind === 'link') return KIND.link
  const flags = KIND[entry.kind] | (entry.isPrivate ? PRIVATE : 0)
  if (entry.kind === 'folder') return flags
  return (
    flags |
    (entry.isExecutable ? EXECUTABLE : 0) |
    (entry.isFresh ? FRESH : 0) |
    (entry.isOptional ? OPTIONAL : 0) |
    (entry.isResult ? RESULT : 0) |
    (entry.isIgnored ? IGNORED : 0)
  )
}

/** The columns of a manifest. `texts` and `numbers` hold the values of all entries in sequence. */
interface ManifestColumns {
  readonly kinds: readonly Entry['kind'][]
  readonly flags: Uint8Array
  readonly texts: readonly string[]
  readonly numbers: Float64Array
  readonly modes: Uint16Array
  readonly linkTimes: Float64Array
}

/** Reads a manifest without validating its paths. */
export function readManifestColumns(bytes: Uint8Array): ManifestColumns {
  const none = new Uint8Array()
  const { kinds, texts, numbers, modes = none, linkTimes = none } = decode(columnsSchema, bytes, 'manifest')
  if (kinds.length > LIMITS.datasetEntriesMax) throw malformed(`${kinds.length} entries are too many`)
  if ([numbers, linkTimes].some(({ length }) => length % Float64Array.BYTES_PER_ELEMENT !== 0))
    throw malformed('half a number')
  if (modes.length % Uint16Array.BYTES_PER_ELEMENT !== 0) throw malformed('half a mode')
  return {
    kinds: Array.from(kinds, (code) => KINDS[code & KIND_BITS] ?? 'file'),
    flags: kinds,
    texts: textOf(texts).split('\0'),
    numbers: new Float64Array(numbers.slice().buffer),
    modes: new Uint16Array(modes.slice().buffer),
    linkTimes: new Float64Array(linkTimes.slice().buffer),
  }
}

export const folderModeAt = ({ modes, flags }: ManifestColumns, index: number): number =>
  modes[index] || impliedMode(true, ((flags[index] ?? 0) & PRIVATE) !== 0)

/**
 * Decodes and validates a manifest from another machine.
 * @throws CodedError `wire.malformed` if a path or link could escape the tree, or the entries are out of order.
 */
export function decodeManifest(bytes: Uint8Array): Entry[] {
  const { kinds, flags, texts, numbers, modes, linkTimes } = readManifestColumns(bytes)
  const order = new WalkOrder()
  const entries: Entry[] = []
  let [word, value, link] = [0, 0, 0]
  const text = (): string => texts[word++] ?? ''
  const number = (): number => checkedNumber(numbers[value++])
  for (const [index, kind] of kinds.entries()) {
    const path = text()
    const flag = flags[index] ?? 0
    order.take(path, kind === 'folder')
    const privacy = (flag & PRIVATE) === 0 ? undefined : ({ isPrivate: true } as const)
    const bits = modes[index]
    const mode = bits && kind !== 'link' ? toModeField(kind, bits) : undefined
    if (kind === 'folder') entries.push({ kind, path, ...privacy, ...mode })
    else if (kind === 'link') {
      const mtimeMs = checkedNumber(linkTimes[link++] ?? 0)
      entries.push({ kind, path, target: safeTarget(path, text()), ...(mtimeMs > 0 && { mtimeMs }) })
    } else
      entries.push({
        kind,
        path,
        isExecutable: (flag & EXECUTABLE) !== 0,
        isFresh: (flag & FRESH) !== 0,
        size: Math.trunc(number()),
        mtimeMs: number(),
        ctimeMs: number(),
        ino: number(),
        ...privacy,
        ...mode,
        ...((flag & OPTIONAL) !== 0 && { isOptional: true }),
        ...((flag & RESULT) !== 0 && { isResult: true }),
        ...((flag & IGNORED) !== 0 && { isIgnored: true }),
      })
  }
  if (word !== texts.length - 1 || value !== numbers.length)
    throw malformed('its columns do not fit together')
  return entries
}

function checkedNumber(value: number | undefined): number {
  if (value === undefined || !(value >= 0 && value <= Number.MAX_SAFE_INTEGER))
    throw malformed('a bad number')
  return value
}

function textOf(bytes: Uint8Array): string {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes)
  } catch {
    throw malformed('a path is no valid text')
  }
}

/** Checks that entries are in walk order, which ensures that each follows its parent folder and that paths are unique. */
class WalkOrder {
  /** The stack of ancestor folders of the current entry, root first. `last` is the latest child name seen in each. */
  private readonly open: { readonly prefix: string; last: string }[] = [{ prefix: '', last: '' }]

  take(path: string, isFolder: boolean): void {
    const prefix = path.slice(0, path.lastIndexOf('/') + 1)
    while (this.open.length > 1 && this.open.at(-1)?.prefix !== prefix) this.open.pop()
    const folder = this.open.at(-1)
    const name = path.slice(prefix.length)
    if (folder === undefined || folder.prefix !== prefix) throw malformed(`${path} lies in no folder`)
    if (name === '' || name === '.' || name === '..') throw malformed(`${path} is no path`)
    if (name <= folder.last) throw malformed(`${path} is not in order`)
    folder.last = name
    if (isFolder) this.open.push({ prefix: `${path}/`, last: '' })
  }
}

function safeTarget(path: string, target: string): string {
  if (!linkStaysInside(path, target)) throw malformed(`the link ${path} leads out of the folder`)
  return target
}

const malformed = (reason: string): CodedError =>
  new CodedError('wire.malformed', { what: 'manifest', reason })
