/** Reads byte streams within limits. */

/** Stops after the chunk that exceeds `bytesMax`, so a longer result tells that the stream was too long. */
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

/** A frame has a kind (1 byte), a length (4 bytes, big-endian) and its content. */
export function frameHeader(code: number, length: number): Buffer {
  const header = Buffer.allocUnsafe(HEADER_BYTES)
  header.writeUInt32BE(length, header.writeUInt8(code))
  return header
}

/**
 * Returns a function that takes the chunks of a stream and yields its frames. It holds at most one frame and one chunk.
 * @param kindOf throws for an unknown code or too long a frame.
 */
export function frameSplitter<Kind>(
  kindOf: (code: number, length: number) => Kind,
): (chunk: Uint8Array) => Generator<{ readonly kind: Kind; readonly payload: Buffer }> {
  let unread: Buffer = Buffer.alloc(0)
  return function* (chunk) {
    unread =
      unread.length === 0
        ? Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length)
        : Buffer.concat([unread, chunk])
    while (unread.length >= HEADER_BYTES) {
      const length = unread.readUInt32BE(1)
      const kind = kindOf(unread.readUInt8(), length)
      if (unread.length < HEADER_BYTES + length) return
      const payload = unread.subarray(HEADER_BYTES, HEADER_BYTES + length)
      unread = unread.subarray(HEADER_BYTES + length)
      yield { kind, payload }
    }
  }
}
