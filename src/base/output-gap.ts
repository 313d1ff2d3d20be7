/** Marks a gap in a stream, so that the text before and after it is not mistaken for one line. It is always a chunk of its own. */
export const encodeOutputGapNotice = (bytes: number): Uint8Array =>
  new TextEncoder().encode(`\n[populi: ${bytes} bytes of output are missing here]\n`)

const BYTES_MAX = encodeOutputGapNotice(Number.MAX_SAFE_INTEGER).length

export const isOutputGapNotice = (chunk: Uint8Array): boolean =>
  chunk.length <= BYTES_MAX &&
  /^\n\[populi: \d+ bytes of output are missing here\]\n$/.test(new TextDecoder().decode(chunk))
