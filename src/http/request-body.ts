/**
 * Reads the body of a request, within a limit for this body and one for all bodies together. The rest of a refused body
 * is read and discarded, so that the client can still read the answer. `LIMITS.facadeRequestMsMax` ends the connection
 * in any case.
 */
import { isUtf8 } from 'node:buffer'
import type { IncomingMessage } from 'node:http'
import type { ByteBudget } from './byte-budget.ts'

/** `too-long`: exceeds the route's limit; `over-budget`: the shared memory budget is exhausted; `gone`: the client has disconnected. */
type Unread = 'too-long' | 'over-budget' | 'gone'

/** Reads a request body and charges its size to `budget`. If a body is returned, the caller must release those bytes later. */
export function readBody(
  request: IncomingMessage,
  bytesMax: number,
  budget: ByteBudget,
): Promise<Buffer | Unread> {
  return new Promise((resolve) => {
    const chunks: Buffer[] = []
    let bytes = 0
    let isSettled = false
    const refuse = (why: Unread): void => {
      isSettled = true
      budget.giveBack(bytes)
      resolve(why)
    }
    request.on('data', (chunk: Buffer) => {
      if (isSettled) return
      if (bytes + chunk.length > bytesMax) return refuse('too-long')
      if (!budget.take(chunk.length)) return refuse('over-budget')
      bytes += chunk.length
      chunks.push(chunk)
    })
    request.on('end', () => {
      if (isSettled) return
      isSettled = true
      const [only = Buffer.alloc(0)] = chunks
      resolve(chunks.length <= 1 ? only : Buffer.concat(chunks, bytes))
    })
    request.on('close', () => isSettled || refuse('gone'))
  })
}

/** `application/json` or `application/…+json`, with any parameters. */
const JSON_TYPE =
  /^application\/(?:json|[\w!#$&^.+-]+\+json)(?:\s*;\s*[\w!#$&^.+-]+=(?:[\w!#$&^.+-]+|"[^"]*"))*\s*;?\s*$/i

export const isJsonContentType = (contentType: string | undefined): boolean =>
  contentType === 'application/json' || (contentType !== undefined && JSON_TYPE.test(contentType))

/**
 * Decodes the body; `undefined` if it is not valid UTF-8. A byte order mark is kept, so the text is then not valid
 * JSON.
 */
export const decodeStrictUtf8 = (body: Buffer): string | undefined =>
  isUtf8(body) ? body.toString('utf8') : undefined
