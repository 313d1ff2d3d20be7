/** Returns `undefined` if `read` throws. For optional facts, such as a file that may be missing or unreadable. */
export function tryOrUndefined<Value>(read: () => Value): Value | undefined {
  try {
    return read()
  } catch {
    return undefined
  }
}
