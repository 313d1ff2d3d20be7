import { z } from 'zod'
import { decode, type Logger, toCodedError, validateDecoded } from '../base/index.ts'
import type { MetaStore } from './meta.ts'

/**
 * Loads a list that this node saved before a restart. Unreadable items are logged and skipped. (The store detects disk damage
 * earlier.)
 * @param what describes one item in the log message.
 */
export function loadSavedItems<Item extends z.ZodType>(
  meta: MetaStore,
  key: string,
  item: Item,
  what: string,
  logger: Logger,
): readonly z.output<Item>[] {
  const saved = meta.get(key)
  if (saved === undefined) return []
  const read = <Value>(work: () => Value): Value[] => {
    try {
      return [work()]
    } catch (thrown) {
      logger.error(
        { key, reason: toCodedError(thrown).message },
        `a saved ${what} cannot be read and is left out`,
      )
      return []
    }
  }
  return read(() => decode(z.array(z.unknown()), saved, 'list'))
    .flat()
    .flatMap((value) => read(() => validateDecoded(item, value, what)))
}
