/** Reads byte streams within limits. */

/** Reads a stream into a buffer, stopping once it exceeds `bytesMax`. A result longer than `bytesMax` means that the stream was too long. */
export async function readUpTo(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  bytesMax: number,
): Promise<Buffer> {
  const read: Uint8Array[] = []
  let bytes = 0
  for await (const chunk of chunks) {
    read.push(chunk)
    bytes += chunk.length
    if (bytes > bytesMax) break
  }
  return Buffer.concat(read)
}

const HEADER_BYTES = 5

/** Encodes the header that precedes a frame's payload: kind (1 byte), then length (4 bytes, big-endian). */
export function encodeFrameHeader(code: number, length: number): Buffer {
  const header = Buffer.allocUnsafe(HEADER_BYTES)
  header.writeUInt32BE(length, header.writeUInt8(code))
  return header
}

/**
 * Returns a function that takes the chunks of a stream and yields its frames. It holds at most one frame and one chunk.
 * @param kindOf throws for an unknown code or too long a frame.
 */
export function createBinaryFrameParser<Kind>(
  kindOf: (code: number, length: number) => Kind,
): (chunk: Uint8Array) => Generator<{ readonly kind: Kind; readonly payload: Buffer }> {
  let unread: Buffer[] = []
  let unreadBytes = 0
  let header: { readonly kind: Kind; readonly length: number } | undefined
  /** Consumes the next `count` buffered bytes, copying only if they span several chunks. */
  const take = (count: number): Buffer => {
    const [first = Buffer.alloc(0)] = unread
    const last = unread.at(-1) ?? first
    const taken = unread.length > 1 ? Buffer.concat(unread, count) : first.subarray(0, count)
    unreadBytes -= count
    unread = unreadBytes === 0 ? [] : [last.subarray(-unreadBytes)]
    return taken
  }
  return function* (chunk) {
    unread.push(Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length))
    unreadBytes += chunk.length
    while (unreadBytes >= (header?.length ?? HEADER_BYTES)) {
      if (header === undefined) {
        const bytes = take(HEADER_BYTES)
        const length = bytes.readUInt32BE(1)
        header = { kind: kindOf(bytes.readUInt8(), length), length }
        continue
      }
      const { kind, length } = header
      header = undefined
      yield { kind, payload: take(length) }
    }
  }
}
