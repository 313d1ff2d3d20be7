/** Locates a few fields in a request body without blocking the event loop, and parses only the small ones. */

import { setImmediate } from 'node:timers/promises'
import {
  type CodedError,
  invalidInput,
  KiB,
  LIMITS,
  limitExceeded,
  MiB,
  tryOrUndefined,
} from '../../../base/index.ts'

export type ByteRange = readonly [start: number, end: number]

export interface BodyField {
  readonly span: ByteRange
  /** The byte ranges of the first few items, if the value is an array. */
  readonly items: readonly ByteRange[]
}

/** Scanning one slice blocks the event loop for about five milliseconds. */
const SLICE_BYTES = MiB
const PARSED_BYTES_MAX = 256 * KiB
const KEY_BYTES_MAX = 128
const ITEMS_KEPT = 8

/** Finds the byte ranges of the named top-level JSON fields. @throws CodedError `input.invalid` (never with the prompt) or `limit.exceeded` */
export async function findBodyFields(
  body: Buffer,
  names: readonly string[],
): Promise<ReadonlyMap<string, BodyField>> {
  const fields = new Map<string, BodyField>()
  let [start, itemStart] = [0, 0]
  let [name, items]: [string | undefined, ByteRange[]] = [undefined, []]
  const outline = new JsonStructureScanner((mark, at, depth) => {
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
  await readInSlices(body, outline)
  if (outline.isTooDeep)
    throw limitExceeded(
      'the nesting of the body',
      `more than ${LIMITS.modelBodyDepthMax} levels`,
      `${LIMITS.modelBodyDepthMax} levels`,
    )
  // A large body is checked only for balanced brackets. The server finds any other syntax errors.
  if (body.length <= PARSED_BYTES_MAX ? parseSmallJson(body) === undefined : !outline.isComplete)
    throw notJson(body)
  return fields
}

/** Parses a body, but rejects one with too many values to parse quickly. @throws CodedError `input.invalid`, `limit.exceeded` */
export async function parseBoundedBody(body: Buffer): Promise<unknown> {
  const max = LIMITS.modelTranslatedValuesMax
  let values = 0
  await readInSlices(
    body,
    new JsonStructureScanner((mark) => {
      if (mark === 'open' || mark === 'comma') values += 1
    }, LIMITS.modelBodyDepthMax),
  )
  if (values > max) throw limitExceeded('the number of values in the body', values, max)
  try {
    return JSON.parse(body.toString())
  } catch {
    throw notJson(body)
  }
}

async function readInSlices(body: Buffer, outline: JsonStructureScanner): Promise<void> {
  for (let at = 0; at < body.length && !outline.isTooDeep; at += SLICE_BYTES) {
    if (at > 0) await setImmediate()
    outline.read(body.subarray(at, at + SLICE_BYTES))
  }
}

const notJson = (body: Buffer): CodedError =>
  invalidInput(
    'body',
    `${body.length} bytes that are not JSON`,
    'JSON in UTF-8, such as {"model": "qwen3", "messages": []}',
  )

/** Returns `undefined` if the value is too large or is not valid JSON. */
export function parseSmallJson(body: Buffer, [start, end]: ByteRange = [0, body.length]): unknown {
  if (end - start > PARSED_BYTES_MAX) return undefined
  return tryOrUndefined(() => JSON.parse(body.toString('utf8', start, end)))
}

const [QUOTE, BACKSLASH, COMMA, COLON] = [0x22, 0x5c, 0x2c, 0x3a]
const [OPEN_LIST, CLOSE_LIST, OPEN_OBJECT, CLOSE_OBJECT] = [0x5b, 0x5d, 0x7b, 0x7d]

/** Called for each bracket, comma and colon up to depth `markedLevels`. A bracket has the depth of the value that it opens or closes. */
type OnMark = (mark: 'open' | 'close' | 'comma' | 'colon', offset: number, depth: number) => void

/**
 * Scans the structure of JSON without building values. `JSON.parse` can take a minute and gigabytes for a body with millions of arrays,
 * which would block the node's heartbeats.
 */
export class JsonStructureScanner {
  isTooDeep = false
  private depth = 0
  private outerValues = 0
  private isInText = false
  private isEscaped = false
  private offset = 0
  private readonly onMark: OnMark | undefined
  private readonly markedLevels: number

  constructor(onMark?: OnMark, markedLevels = 2) {
    this.onMark = onMark
    this.markedLevels = markedLevels
  }

  /** Whether the bytes read so far form exactly one complete object or array. */
  get isComplete(): boolean {
    return this.depth === 0 && this.outerValues === 1 && !this.isInText
  }

  read(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length && !this.isTooDeep; at++) {
      const byte = chunk[at]
      if (this.isEscaped) this.isEscaped = false
      else if (byte === QUOTE) this.isInText = !this.isInText
      else if (this.isInText) this.isEscaped = byte === BACKSLASH
      else this.outsideText(byte, at)
    }
    this.offset += chunk.length
  }

  private outsideText(byte: number | undefined, at: number): void {
    if (byte === OPEN_LIST || byte === OPEN_OBJECT) {
      if (this.depth++ === 0) this.outerValues += 1
      this.isTooDeep = this.depth > LIMITS.modelBodyDepthMax
      this.mark('open', at)
    } else if (byte === CLOSE_LIST || byte === CLOSE_OBJECT) {
      this.mark('close', at)
      this.depth -= 1
    } else if (byte === COMMA) this.mark('comma', at)
    else if (byte === COLON) this.mark('colon', at)
  }

  private mark(mark: Parameters<OnMark>[0], at: number): void {
    if (this.depth <= this.markedLevels) this.onMark?.(mark, this.offset + at, this.depth)
  }
}
