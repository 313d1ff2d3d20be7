import { invalidInput } from '../../base/index.ts'

/** `JSON.stringify` turns these into `{}`, whatever they hold. */
const OPAQUE_CLASSES = [Map, Set, RegExp, Promise, ArrayBuffer]

function refuseLoss(key: string, value: unknown): unknown {
  const lost =
    typeof value === 'number'
      ? !Number.isFinite(value) && `${value}`
      : typeof value === 'object' && OPAQUE_CLASSES.find((one) => value instanceof one)?.name
  if (lost) throw new TypeError(key === '' ? lost : `${lost} in ${key}`)
  return value
}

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
    text = JSON.stringify(value === undefined ? null : value, refuseLoss)
  } catch (thrown) {
    // Also a cycle, a bigint, or a `toJSON` that throws.
    got = thrown instanceof Error ? (thrown.message.split('\n', 1)[0] ?? '') : String(thrown)
  }
  if (text !== undefined) return text
  throw invalidInput(what, got, 'a value that JSON can represent')
}
