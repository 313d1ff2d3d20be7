import { tryOrUndefined } from '../../../../base/index.ts'

/** A stored object that no schema has read yet. */
export type Stored = Record<string, unknown>

/** The object at a path in `value`, or an empty one that is part of nothing. */
export const objectAt = (value: unknown, ...path: readonly string[]): Stored =>
  Object(path.reduce((parent, name) => Object(parent)[name], value))

/**
 * Lets `upgrade` change a record in place. An unreadable record stays, so that its reader reports it.
 * @returns `undefined` if nothing has changed.
 */
export function upgradeJson(
  stored: Uint8Array | string,
  upgrade: (record: Stored) => void,
): string | undefined {
  return tryOrUndefined(() => {
    const record = JSON.parse(Buffer.from(stored).toString())
    const before = JSON.stringify(record)
    upgrade(record)
    const after = JSON.stringify(record)
    return after === before ? undefined : after
  })
}
