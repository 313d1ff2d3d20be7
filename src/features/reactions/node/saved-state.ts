/** The state of the rules that survives a restart: waiting messages, cooldowns, lasting faults, muting and claims. It is one value of the store. */

import { z } from 'zod'
import { type Logger, toCodedError } from '../../../base/index.ts'
import { fromJson, type Scheduler, type StopTimer, toJson } from '../../../node/index.ts'
import { SerialQueue } from '../../../os/index.ts'
import type { MetaStore } from '../../../store/index.ts'
import { grantedEventClaimsSchema } from './claims.ts'
import { notificationSchema } from './outbox.ts'
import { ruleEvaluatorStateSchema } from './rule-evaluator.ts'

const KEY = 'reactions'
/** The delay of `saveLater`. It batches writes, because every task can change the state. */
const LATER_MS = 2000

const stateSchema = z.object({
  judge: ruleEvaluatorStateSchema,
  letters: z.array(notificationSchema).readonly(),
  grants: grantedEventClaimsSchema,
})
type State = z.infer<typeof stateSchema>

interface SavedStateInit {
  readonly meta: MetaStore
  readonly logger: Logger
  readonly scheduler: Scheduler
  readonly current: () => State
}

export class RuleStateStore {
  private readonly init: SavedStateInit
  private readonly writes = new SerialQueue()
  private isQueued = false
  private isClosed = false
  private stopTimer: StopTimer | undefined

  constructor(init: SavedStateInit) {
    this.init = init
  }

  load(): State | undefined {
    const bytes = this.init.meta.get(KEY)
    try {
      return bytes && fromJson(stateSchema, Buffer.from(bytes).toString(), 'state of the rules')
    } catch (thrown) {
      this.init.logger.warn({ err: toCodedError(thrown) }, 'waiting messages and cooldowns cannot be read')
      return undefined
    }
  }

  /** Resolves when the state is on disk. Never rejects, because messages can be sent even if the write fails. */
  save(): Promise<void> {
    if (this.isQueued || this.isClosed) return this.writes.settled
    const { meta, current, logger } = this.init
    this.stopTimer?.()
    this.stopTimer = undefined
    this.isQueued = true
    return this.writes
      .run(() => {
        this.isQueued = false
        return meta.put(KEY, new TextEncoder().encode(toJson(current())))
      })
      .catch((thrown: unknown) => logger.warn({ err: toCodedError(thrown) }, 'messages are not kept on disk'))
  }

  saveLater(): void {
    this.stopTimer ??= this.init.scheduler.after(LATER_MS, () => void this.save())
  }

  close(): Promise<void> {
    if (this.stopTimer !== undefined) void this.save()
    this.isClosed = true
    return this.writes.settled
  }
}
