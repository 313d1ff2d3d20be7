/** Reads the segment files of one output log, from any offset. */
import { LIMITS } from '../base/index.ts'
import type { OutputPiece } from '../task/index.ts'
import type { OutputFiles } from './output-files.ts'
import { decodeFrame, FRAME_HEADER_BYTES } from './output-frames.ts'

export interface Segment {
  readonly name: string
  /** The offset of the segment's first byte in the task's output. */
  readonly begin: number
  /** The size of the file's valid frames. */
  bytes: number
}

/** How many read positions are cached. */
const PLACES_KEPT = 8

export class SegmentReader {
  private readonly files: OutputFiles
  /** The file positions at which recent reads stopped, keyed by output offset. */
  private readonly places = new Map<number, { readonly segment: Segment; readonly at: number }>()

  constructor(files: OutputFiles) {
    this.files = files
  }

  /** Measures the valid prefix of the file and the output that it holds. @throws CodedError `store.unreadable` */
  async measure({ name }: Segment): Promise<{ readonly fileBytes: number; readonly outputBytes: number }> {
    let fileBytes = 0
    let outputBytes = 0
    for (;;) {
      const block = await this.files.read(name, fileBytes, LIMITS.outputReadBytesMax)
      const before = fileBytes
      for (let place = 0; ;) {
        const frame = decodeFrame(block, place)
        if (frame === undefined) break
        place += FRAME_HEADER_BYTES + frame.chunk.length
        fileBytes += FRAME_HEADER_BYTES + frame.chunk.length
        outputBytes += frame.chunk.length
      }
      if (fileBytes === before) return { fileBytes, outputBytes }
    }
  }

  /** Reads pieces of one segment from `from` to at most `end`. @throws CodedError `store.unreadable` */
  async read(segment: Segment, from: number, end: number, bytesMax: number): Promise<readonly OutputPiece[]> {
    const pieces: OutputPiece[] = []
    const known = this.places.get(from)
    const isKnown = known?.segment === segment
    let place = isKnown ? known.at : 0
    let offset = isKnown ? from : segment.begin
    let space = bytesMax
    while (space > 0 && offset < end && place < segment.bytes) {
      const blockMax = Math.min(LIMITS.outputReadBytesMax, segment.bytes - place)
      const block = await this.files.read(segment.name, place, blockMax)
      let at = 0
      while (space > 0 && offset < end) {
        const frame = decodeFrame(block, at)
        if (frame === undefined) break
        const { stream, chunk } = frame
        const skip = Math.max(0, from - offset)
        if (skip < chunk.length) {
          pieces.push({ stream, offset: offset + skip, chunk: chunk.subarray(skip) })
          space -= chunk.length - skip
        }
        at += FRAME_HEADER_BYTES + chunk.length
        offset += chunk.length
      }
      if (at === 0) break
      place += at
    }
    if (isKnown) this.places.delete(from)
    this.remember(offset, { segment, at: place })
    return pieces
  }

  /** Remembers where this read ended, so that a reader that continues there needs no search. */
  private remember(offset: number, place: { readonly segment: Segment; readonly at: number }): void {
    this.places.delete(offset)
    this.places.set(offset, place)
    for (const oldest of this.places.keys()) {
      if (this.places.size <= PLACES_KEPT) return
      this.places.delete(oldest)
    }
  }
}
