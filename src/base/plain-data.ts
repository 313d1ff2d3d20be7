import { CodedError } from './errors.ts'

/** Whether JSON can represent the value in at most `depth` levels. The limit keeps hostile nesting from exhausting the stack. */
export function isPlainData(value: unknown, depth: number): boolean {
  if (value === null) return true
  switch (typeof value) {
    case 'string':
    case 'boolean':
      return true
    case 'number':
      return Number.isFinite(value)
    case 'object':
      if (depth === 0) return false
      if (!Array.isArray(value) && Object.getPrototypeOf(value) !== Object.prototype) return false
      return Object.values(value).every((inner) => isPlainData(inner, depth - 1))
    default:
      return false
  }
}

/**
 * The path of the first difference between two values of plain data and bytes, such as `demand.resources`; `undefined` when they are equal. A field
 * with the value `undefined` counts as missing.
 */
export function findFirstDifference(left: unknown, right: unknown): string | undefined {
  if (left === right) return undefined
  if (typeof left !== 'object' || typeof right !== 'object' || left === null || right === null) return ''
  if (left instanceof Uint8Array && right instanceof Uint8Array)
    return Buffer.compare(left, right) === 0 ? undefined : ''
  if (Array.isArray(left) !== Array.isArray(right)) return ''
  const [ours, theirs] = [left, right] as [Record<string, unknown>, Record<string, unknown>]
  for (const name in ours) {
    const found = findFirstDifference(ours[name], theirs[name])
    if (found !== undefined) return found === '' ? name : `${name}.${found}`
  }
  for (const name in theirs) if (theirs[name] !== undefined && ours[name] === undefined) return name
  return undefined
}

/**
 * Refuses data that would change when they are sent or stored. Text with a lone surrogate has no encoding and would be replaced, and a field named
 * `__proto__` would get lost.
 * @param field names `value` in the error, which does not repeat the value because it may be a secret.
 * @throws CodedError `input.invalid`
 */
export function requireEncodableData(value: unknown, field: string): void {
  const refuse = (path: string, got: string, accepts = 'valid Unicode text'): never => {
    throw new CodedError('input.invalid', { field: path, got, accepts })
  }
  const found: [path: string, value: unknown][] = [[field, value]]
  // The list grows during the loop. This replaces recursion, so that deep nesting cannot exhaust the stack.
  for (const [path, one] of found) {
    if (typeof one === 'string' && !one.isWellFormed()) refuse(path, 'text with a lone surrogate')
    if (typeof one !== 'object' || one === null || one instanceof Uint8Array) continue
    for (const [name, inner] of Object.entries(one)) {
      if (name === '__proto__') refuse(path, 'a field named __proto__', 'another name for this field')
      if (!name.isWellFormed()) refuse(path, 'a field whose name has a lone surrogate')
      found.push([`${path}.${name}`, inner])
    }
  }
}
