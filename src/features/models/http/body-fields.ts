/** Finds a few fields in the body of a request, in slices of time, and parses only those that are small. */
import { setImmediate } from 'node:timers/promises'
import { CodedError, KiB, LIMITS, MiB } from '../../../base/index.ts'
import { JsonOutline } from './json-outline.ts'

export type Span = readonly [start: number, end: number]

export interface Field {
  readonly span: Span
  /** The first items, if the value is a list. */
  readonly items: readonly Span[]
}

/** About five milliseconds of work. */
const SLICE_BYTES = MiB
const PARSED_BYTES_MAX = 256 * KiB
const KEY_BYTES_MAX = 128
const ITEMS_KEPT = 8

/** @throws CodedError `input.invalid`, which never contains the prompt, or `limit.exceeded`. */
export async function fieldsOf(body: Buffer, names: readonly string[]): Promise<ReadonlyMap<string, Field>> {
  const fields = new Map<string, Field>()
  let [start, itemStart] = [0, 0]
  let [name, items]: [string | undefined, Span[]] = [undefined, []]
  const outline = new JsonOutline((mark, at, depth) => {
    if (depth === 2) {
      const endsItem = mark === 'comma' || mark === 'close'
      if (endsItem && name !== undefined && items.length < ITEMS_KEPT) items.push([itemStart, at])
      if (mark !== 'colon') itemStart = at + 1
      return
    }
    if (mark !== 'colon' && name !== undefined) fields.set(name, { span: [start, at], items })
    const key =
      mark === 'colon' && at - start <= KEY_BYTES_MAX ? body.toString('utf8', start, at).trim() : undefined
    name = key === undefined ? undefined : names.find((one) => key === `"${one}"`)
    if (name !== undefined) items = []
    start = at + 1
  })
  for (let at = 0; at < body.length && !outline.isTooDeep; at += SLICE_BYTES) {
    if (at > 0) await setImmediate()
    outline.read(body.subarray(at, at + SLICE_BYTES))
  }
  if (outline.isTooDeep)
    throw new CodedError('limit.exceeded', {
      what: 'the nesting of the body',
      got: `more than ${LIMITS.modelBodyDepthMax} levels`,
      max: `${LIMITS.modelBodyDepthMax} levels`,
    })
  // Other mistakes in a large body are left to the server.
  if (body.length <= PARSED_BYTES_MAX ? valueAt(body, [0, body.length]) === undefined : !outline.isComplete)
    throw new CodedError('input.invalid', {
      field: 'body',
      got: `${body.length} bytes that are not JSON`,
      accepts: 'JSON in UTF-8, such as {"model": "qwen3", "messages": []}',
    })
  return fields
}

/** `undefined` for a value that is large or no JSON. */
export function valueAt(body: Buffer, [start, end]: Span): unknown {
  try {
    return end - start > PARSED_BYTES_MAX ? undefined : JSON.parse(body.toString('utf8', start, end))
  } catch {
    return undefined
  }
}
