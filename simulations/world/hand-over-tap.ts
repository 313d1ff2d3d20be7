/** Reports which records of hand-overs one process finds on its disk and writes there. */
import type { PeerId, TaskId } from '../../src/base/index.ts'
import { handOverSchema } from '../../src/features/keepers/node/index.ts'
import { fromJson } from '../../src/node/index.ts'
import type { ListableMetaStore } from '../../src/store/index.ts'
import type { HandOverFact } from '../hand-over-facts.ts'

const PREFIX = 'hand-over/'

export function watchNotices(
  node: PeerId,
  meta: ListableMetaStore,
  observe: (fact: HandOverFact) => void,
): ListableMetaStore {
  const type = 'hand-over-noted'
  const recorded = (bytes: Uint8Array): void => {
    const { taskId, state } = fromJson(handOverSchema, Buffer.from(bytes).toString(), 'note')
    observe({ type, node, task: taskId, state })
  }
  for (const bytes of meta.list(PREFIX)) recorded(bytes)
  return {
    get: (key) => meta.get(key),
    list: (prefix) => meta.list(prefix),
    put: async (key, value) => {
      await meta.put(key, value)
      if (key.startsWith(PREFIX)) recorded(value)
    },
    remove: async (keys) => {
      await meta.remove(keys)
      for (const key of keys.filter((one) => one.startsWith(PREFIX)))
        observe({ type, node, task: key.slice(PREFIX.length) as TaskId, state: 'removed' })
    },
  }
}
