/**
 * A fast CBOR codec for lists of whole numbers, ASCII text, bytes, booleans and null, which is the form of the commands for leases. It writes the same
 * bytes as cborg. All other values, and damaged bytes, are left to cborg, which also reports the errors. A test compares the two with random values
 * and bytes.
 *
 * One command takes 1 µs here and 5 µs with cborg. With cborg, a busy follower would spend a seventh of its time in the codec.
 */

/** The largest encoding that the fast path produces. For larger values it gains nothing, because copying dominates. */
const SCRATCH_BYTES = 16 * 1024
/** The deepest nesting that the fast path handles. Deeper or circular values fall back to cborg. */
const DEPTH_MAX = 8

const [UINT, BYTES, TEXT, LIST] = [0x00, 0x40, 0x60, 0x80]
const [FALSE, TRUE, NULL] = [0xf4, 0xf5, 0xf6]
const TWO_POW_32 = 2 ** 32

const scratch = new Uint8Array(SCRATCH_BYTES)

/** The fast path for encoding CBOR. @returns `undefined` if the value is unsupported and the caller must use cborg. */
export function tryFastEncodeCbor(value: unknown): Uint8Array | undefined {
  const end = writeItem(value, 0, 0)
  if (end === -1) return undefined
  return pooled(scratch.subarray(0, end))
}

/** Copies into the buffer pool of Node.js. Allocating memory for each copy would take longer than everything else here. */
function pooled(bytes: Uint8Array): Uint8Array {
  const copy = Buffer.from(bytes)
  return new Uint8Array(copy.buffer, copy.byteOffset, copy.length)
}

/** Writes a value to `scratch` at offset `at`. @returns the end offset, or −1 if the value is unsupported. */
function writeItem(value: unknown, at: number, depth: number): number {
  if (typeof value === 'number')
    return Number.isSafeInteger(value) && value >= 0 ? writeHead(UINT, value, at) : -1
  if (typeof value === 'string') return writeText(value, at)
  if (Array.isArray(value)) return writeList(value, at, depth)
  if (value === null) return writeByte(NULL, at)
  if (typeof value === 'boolean') return writeByte(value ? TRUE : FALSE, at)
  return value instanceof Uint8Array && value.constructor === Uint8Array ? writeBytes(value, at) : -1
}

function writeList(items: readonly unknown[], start: number, depth: number): number {
  if (depth === DEPTH_MAX) return -1
  let at = writeHead(LIST, items.length, start)
  for (let index = 0; index < items.length && at !== -1; index++) at = writeItem(items[index], at, depth + 1)
  return at
}

function writeText(text: string, start: number): number {
  const at = writeHead(TEXT, text.length, start)
  if (at === -1 || at + text.length > SCRATCH_BYTES) return -1
  for (let index = 0; index < text.length; index++) {
    const code = text.charCodeAt(index)
    if (code > 0x7f) return -1
    scratch[at + index] = code
  }
  return at + text.length
}

function writeBytes(bytes: Uint8Array, start: number): number {
  const at = writeHead(BYTES, bytes.length, start)
  if (at === -1 || at + bytes.length > SCRATCH_BYTES) return -1
  scratch.set(bytes, at)
  return at + bytes.length
}

function writeByte(byte: number, at: number): number {
  if (at >= SCRATCH_BYTES) return -1
  scratch[at] = byte
  return at + 1
}

/** Writes a CBOR header (the major type, and a number or length) in its shortest form. */
function writeHead(major: number, value: number, at: number): number {
  if (at + 9 > SCRATCH_BYTES) return -1
  if (value < 24) return writeByte(major | value, at)
  const width = value < 0x100 ? 1 : value < 0x10000 ? 2 : value < TWO_POW_32 ? 4 : 8
  scratch[at] = major | (width === 1 ? 24 : width === 2 ? 25 : width === 4 ? 26 : 27)
  for (let index = width, left = value; index > 0; index--, left = Math.floor(left / 256))
    scratch[at + index] = left
  return at + 1 + width
}

/** The fast path for decoding CBOR. @returns `undefined` if the bytes are unsupported or malformed and the caller must use cborg. */
export function tryFastDecodeCbor(bytes: Uint8Array): unknown {
  const reader = new Reader(bytes)
  const value = reader.item(0)
  return reader.isAtEnd ? value : undefined
}

class Reader {
  private readonly bytes: Buffer
  private at = 0

  constructor(bytes: Uint8Array) {
    this.bytes = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  }

  get isAtEnd(): boolean {
    return this.at === this.bytes.length
  }

  /** Reads one value, or returns `undefined` if it is unsupported or malformed. */
  item(depth: number): unknown {
    const head = this.bytes[this.at] ?? 0xff
    if (head >= FALSE) {
      this.at += 1
      return head === NULL ? null : head === TRUE ? true : head === FALSE ? false : undefined
    }
    const value = this.headValue(head & 0x1f)
    if (value === -1) return undefined
    switch (head & 0xe0) {
      case UINT:
        return value
      case TEXT:
        return this.text(value)
      case LIST:
        return this.list(value, depth)
      case BYTES:
        return this.raw(value)
      default:
        return undefined
    }
  }

  /** Reads the number or length from a CBOR header; −1 if it is invalid or not in its shortest form. */
  private headValue(info: number): number {
    this.at += 1
    if (info < 24) return info
    if (info > 27) return -1
    const width = 1 << (info - 24)
    if (this.at + width > this.bytes.length) return -1
    let value = 0
    for (let index = 0; index < width; index++) value = value * 256 + (this.bytes[this.at + index] ?? 0)
    this.at += width
    const least = width === 1 ? 24 : 256 ** (width / 2)
    return value >= least && value <= Number.MAX_SAFE_INTEGER ? value : -1
  }

  private text(length: number): string | undefined {
    const { bytes, at } = this
    const end = at + length
    if (end > bytes.length) return undefined
    for (let index = at; index < end; index++) if ((bytes[index] ?? 0) > 0x7f) return undefined
    this.at = end
    return bytes.toString('latin1', at, end)
  }

  private raw(length: number): Uint8Array | undefined {
    const end = this.at + length
    if (end > this.bytes.length) return undefined
    const copy = pooled(this.bytes.subarray(this.at, end))
    this.at = end
    return copy
  }

  private list(length: number, depth: number): unknown[] | undefined {
    if (depth === DEPTH_MAX || length > this.bytes.length - this.at) return undefined
    const items: unknown[] = []
    for (let index = 0; index < length; index++) {
      const item = this.item(depth + 1)
      if (item === undefined) return undefined
      items.push(item)
    }
    return items
  }
}
