/** Reads the body of a request, which may be compressed. */
import type { IncomingMessage } from 'node:http'
import type { Transform } from 'node:stream'
import zlib from 'node:zlib'
import { CodedError } from '../../../base/index.ts'
import { shownText } from '../../../base/values/index.ts'

const DECODERS: ReadonlyMap<string, () => Transform> = new Map<string, () => Transform>([
  ['gzip', zlib.createGunzip],
  ['deflate', zlib.createInflate],
  ['br', zlib.createBrotliDecompress],
  ['zstd', zlib.createZstdDecompress],
])

/**
 * The rest of a refused body is read and dropped, so that the client gets the answer.
 * @param admit is told the size of each decoded piece, and throws to refuse.
 */
export function readBody(request: IncomingMessage, admit: (bytes: number) => void): Promise<Buffer> {
  const encoding = request.headers['content-encoding']?.trim().toLowerCase() || 'identity'
  const invalid = (got: string): CodedError =>
    new CodedError('input.invalid', {
      field: 'content-encoding',
      got,
      accepts: `a body that is not compressed, or compressed with ${[...DECODERS.keys()].join(', ')}`,
    })
  return new Promise((resolve, reject) => {
    const decoder = DECODERS.get(encoding)?.()
    const source = decoder === undefined ? request : request.pipe(decoder)
    const chunks: Buffer[] = []
    const refuse = (refusal: unknown): void => {
      chunks.length = 0
      source.off('data', take)
      decoder?.destroy()
      request.unpipe().resume()
      reject(refusal)
    }
    const take = (chunk: Buffer): void => {
      try {
        admit(chunk.length)
        chunks.push(chunk)
      } catch (refusal) {
        refuse(refusal)
      }
    }
    request.on('error', refuse)
    if (decoder === undefined && encoding !== 'identity') return refuse(invalid(shownText(encoding)))
    decoder?.on('error', () => refuse(invalid(`a body that is not valid ${encoding}`)))
    source.on('data', take).on('end', () => resolve(Buffer.concat(chunks.splice(0))))
  })
}
