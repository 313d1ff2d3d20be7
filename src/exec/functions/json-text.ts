import { invalidInput } from '../../base/index.ts'

/** `JSON.stringify` turns these into `{}`, whatever they hold. */
const OPAQUE_CLASSES = [Map, Set, RegExp, Promise, ArrayBuffer]

function nameLostValue(value: unknown): string | undefined {
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : `${value}`
  return typeof value === 'object' ? OPAQUE_CLASSES.find((one) => value instanceof one)?.name : undefined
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
  let lost: string | undefined
  const noteLoss = (key: string, part: unknown): unknown => {
    const name = nameLostValue(part)
    if (name !== undefined) lost ??= key === '' ? name : `${name} in ${key}`
    return part
  }
  try {
    text = JSON.stringify(value === undefined ? null : value, noteLoss)
  } catch (thrown) {
    // A cycle, a bigint, or a `toJSON` that throws.
    got = thrown instanceof Error ? (thrown.message.split('\n', 1)[0] ?? '') : String(thrown)
  }
  if (text !== undefined && lost === undefined) return text
  throw invalidInput(what, lost ?? got, 'a value that JSON can represent')
}
