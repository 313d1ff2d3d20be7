import type { z } from 'zod'
import { type AgeMeter, type Logger, toCodedError } from '../../../base/index.ts'
import { fromJson, type Host, type Rpc, toJson } from '../../../node/index.ts'
import type { ListableMetaStore } from '../../../store/index.ts'

/** The parts that the sender and the keeper of a hand-over share. */
export interface HandOverSideInit extends Pick<Host, 'clock' | 'scheduler' | 'logger'> {
  readonly rpc: Rpc
  readonly meta: ListableMetaStore
  readonly clockHistory: AgeMeter
}

/** One record per task in the node's meta store. `get` and `all` return only what has been written to disk. */
export class PerTaskStore<Item extends { readonly taskId: string; readonly atUnixMs: number }> {
  private readonly meta: ListableMetaStore
  private readonly prefix: string
  private readonly items = new Map<string, Item>()

  constructor(meta: ListableMetaStore, prefix: string, schema: z.ZodType<Item>, logger: Logger) {
    this.meta = meta
    this.prefix = prefix
    const items = meta.list(prefix).flatMap((bytes) => {
      try {
        return [fromJson(schema, Buffer.from(bytes).toString(), 'record of a hand-over')]
      } catch (thrown) {
        logger.error({ reason: toCodedError(thrown).message }, 'a record of a hand-over cannot be read')
        return []
      }
    })
    for (const item of items.sort((one, other) => one.atUnixMs - other.atUnixMs))
      this.items.set(item.taskId, item)
  }

  get(taskId: string): Item | undefined {
    return this.items.get(taskId)
  }

  /** Returns all records, oldest first. */
  all(): readonly Item[] {
    return [...this.items.values()]
  }

  async put(item: Item): Promise<void> {
    await this.meta.put(this.prefix + item.taskId, Buffer.from(toJson(item)))
    this.items.set(item.taskId, item)
  }

  async remove(items: readonly Item[]): Promise<void> {
    await this.meta.remove(items.map(({ taskId }) => this.prefix + taskId))
    for (const { taskId } of items) this.items.delete(taskId)
  }
}
