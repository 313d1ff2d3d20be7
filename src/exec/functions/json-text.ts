import { invalidInput } from '../../base/index.ts'

/**
 * Returns `value` as JSON text; `undefined` becomes `null`.
 *
 * @param what names the value in the error.
 * @throws CodedError `input.invalid`: the value cannot be represented as JSON.
 */
export function stringifyJsonOrThrow(value: unknown, what: string): string {
  let text: string | undefined
  let got = `a ${typeof value}`
  try {
    text = JSON.stringify(value === undefined ? null : value)
  } catch (thrown) {
    // A cycle, a bigint, or a `toJSON` that throws.
    got = thrown instanceof Error ? (thrown.message.split('\n', 1)[0] ?? '') : String(thrown)
  }
  if (text !== undefined) return text
  throw invalidInput(what, got, 'a value that JSON can represent')
}
