/** Finds and replaces the field `model` in a `multipart/form-data` body (RFC 7578). All other bytes stay as they are. */

import { setImmediate } from 'node:timers/promises'
import { invalidInput, KiB, LIMITS, limitExceeded, MiB } from '../../../base/index.ts'
import { formatValueForError } from '../../../base/values/index.ts'
import type { Body } from './call.ts'
import type { ByteRange } from './json-scanner.ts'

/** A valid multipart boundary: printable ASCII without quotes or backslashes, so it is safe in a header. RFC 2046 allows 70 characters. */
export const FORM_BOUNDARY_PATTERN: RegExp = /^[ !#-[\]-~]{1,200}$/

/** Searching one slice blocks the event loop for a few milliseconds. */
const SLICE_BYTES = 4 * MiB
const HEADERS_BYTES_MAX = 8 * KiB
/** Matches the header of the `model` field. The quotes are optional, because .NET omits them. */
const NAMES_MODEL = /\r\ncontent-disposition: *form-data *; *name=("model"|model) *(;|\r\n)/i

/** Returns `undefined` if the body is not a multipart form. @throws CodedError `input.invalid` */
export function parseFormBoundary(contentType = ''): string | undefined {
  if (!/^multipart\/form-data\b/i.test(contentType)) return undefined
  const [, quoted, plain] = /; *boundary=(?:"([^"]*)"|([^; ]*))/i.exec(contentType) ?? []
  const boundary = quoted ?? plain ?? ''
  if (FORM_BOUNDARY_PATTERN.test(boundary)) return boundary
  throw invalidInput(
    'content-type',
    formatValueForError(contentType),
    'multipart/form-data with a boundary; an HTTP client writes this header itself for a form',
  )
}

/** Quotes the boundary only when necessary, because some servers treat the quotes as part of it. */
export const buildFormContentType = (boundary: string): string =>
  `multipart/form-data; boundary=${/^[\w'+.-]+$/.test(boundary) ? boundary : `"${boundary}"`}`

/** Finds the byte range of the form's `model` value. @throws CodedError `input.invalid`, `limit.exceeded` */
export async function findFormModelRange(body: Buffer, boundary: string): Promise<ByteRange | undefined> {
  const delimiter = Buffer.from(`\r\n--${boundary}`)
  // The first delimiter needs no line break before it.
  let start = await endOf(delimiter.subarray(2), body, 0)
  let span: ByteRange | undefined
  for (let parts = 0; body.toString('latin1', start, start + 2) !== '--'; parts++) {
    if (parts === LIMITS.modelFormPartsMax)
      throw limitExceeded('the number of fields in the form', `more than ${parts}`, parts)
    const next = await endOf(delimiter, body, start)
    const part = body.subarray(start, next - delimiter.length)
    const valueAt = part.subarray(0, HEADERS_BYTES_MAX).indexOf('\r\n\r\n') + 4
    if (NAMES_MODEL.test(part.toString('latin1', 0, valueAt))) span = [start + valueAt, start + part.length]
    start = next
  }
  return span
}

/** Returns the offset after the next `mark`. Yields between slices, so that the node keeps sending heartbeats. */
async function endOf(mark: Buffer, body: Buffer, from: number): Promise<number> {
  for (let at = from; at < body.length; at += SLICE_BYTES) {
    const found = body.subarray(at, at + SLICE_BYTES + mark.length).indexOf(mark)
    if (found >= 0) return at + found + mark.length
    await setImmediate()
  }
  throw invalidInput(
    'body',
    `${body.length} bytes that are not a complete form`,
    'a multipart form with the boundary of its content-type, as `curl -F model=NAME -F file=@FILE` sends it',
  )
}

export function replaceModelInForm(
  body: Buffer,
  boundary: string,
  span: ByteRange | undefined,
  name: string,
): Body {
  const first = body.indexOf(`--${boundary}`)
  const [start, end] = span ?? [first, first]
  const text = span
    ? name
    : `--${boundary}\r\nContent-Disposition: form-data; name="model"\r\n\r\n${name}\r\n`
  return [body.subarray(0, start), Buffer.from(text), body.subarray(end)]
}
