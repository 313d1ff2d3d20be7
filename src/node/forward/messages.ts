/**
 * What two nodes say to each other about a forward. Requests open and close it. Each connection then has a byte stream of
 * its own, which begins with the id of the forward, and is answered with one byte before its content begins.
 */
import { z } from 'zod'
import { LIMITS } from '../../base/index.ts'

/** `closed` goes to the node that opened the forward, the others to the node with the port. */
export const METHODS = { open: 'forward.open', close: 'forward.close', closed: 'forward.closed' } as const

export const ID_CHARS = 16
const id = z.string().length(ID_CHARS)
/** Takes the place of an id, and leads to the files process, which has its own way to know who may connect. */
export const FILES_TUNNEL = 'populi-files-tls'
/** Takes the place of an id on a stream with requests for models. */
export const MODELS_STREAM = 'populi-models-v1'

export const openRequest = z.object({ id, port: z.number().int().min(1).max(65_535) })
/** `listens` is missing where the system does not tell it. */
export const openAnswer = z.object({ listens: z.boolean().optional() })
export const closeRequest = z.object({ id })
const text = z.string().max(LIMITS.errorTextBytesMax)
/** The error is the reason. */
export const closedRequest = z.object({
  id,
  error: z.object({ code: z.string().max(64), message: text, hint: text }),
})

export const ANSWERS = { connected: 0, nothingListens: 1, unknownForward: 2, tooMany: 3 } as const
