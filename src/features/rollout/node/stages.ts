/** The stages of the newest rollout with their statistics, stored as one value. */

import { z } from 'zod'
import { type Clock, LIMITS, type Logger, toCodedError } from '../../../base/index.ts'
import { list, number, optional, text } from '../../../node/control/index.ts'
import { fromJson, type Scheduler, type StopTimer, toJson } from '../../../node/index.ts'
import type { MetaStore } from '../../../store/index.ts'
import { type CanarySelection, canarySchema } from '../spec.ts'
import { mergeStageStatistics, NO_STATISTICS, type StageStatistics, statisticsSchema } from './statistics.ts'

const KEY = 'rollout'
/** Statistics change with every task, so writes are batched for this long. */
const FLUSH_DELAY_MS = 2000

const stageSchema = z.object({
  canary: optional(canarySchema),
  sinceUnixMs: number,
  anyway: optional(text),
  figures: statisticsSchema,
})
export type RolloutStage = z.infer<typeof stageSchema>

/** The first entry of `past` is the week before the rollout. */
const stateSchema = z.object({ past: list(stageSchema), present: optional(stageSchema) })

export interface RolloutStageStoreInit {
  readonly meta: MetaStore
  readonly clock: Pick<Clock, 'wall'>
  readonly scheduler: Scheduler
  readonly logger: Logger
}

export class RolloutStageStore {
  private readonly init: RolloutStageStoreInit
  private state: z.infer<typeof stateSchema>
  private stopTimer: StopTimer | undefined
  private isClosed = false

  constructor(init: RolloutStageStoreInit) {
    this.init = init
    this.state = this.load()
  }

  /** Loads the saved rollout. If it is unreadable, remote tasks are blocked and a problem is reported until the user ends or restarts the rollout. */
  private load(): z.infer<typeof stateSchema> {
    const saved = this.init.meta.get(KEY)
    try {
      return saved ? fromJson(stateSchema, Buffer.from(saved).toString(), 'saved rollout') : { past: [] }
    } catch (thrown) {
      this.init.logger.warn(
        { err: toCodedError(thrown) },
        'the saved rollout cannot be read, so no task goes to another machine',
      )
      const canary = { sessions: [], share: 0, channels: [] }
      return { past: [], present: { canary, sinceUnixMs: this.init.clock.wall(), figures: NO_STATISTICS } }
    }
  }

  /** `undefined` while no rollout is under way. */
  get canary(): CanarySelection | undefined {
    return this.state.present?.canary
  }

  get all(): readonly RolloutStage[] {
    const { past, present } = this.state
    return present === undefined ? past : [...past, present]
  }

  /** Begins a stage and saves it. @param present the new stage, or `undefined` to end the rollout. @throws CodedError `store.write_failed` */
  enter(present: RolloutStage | undefined, past = this.all): Promise<void> {
    this.state = { past: past.length < LIMITS.rolloutStagesMax ? past : past.toSpliced(1, 1), present }
    return this.save()
  }

  add(statistics: StageStatistics): void {
    const { past, present } = this.state
    if (present === undefined || this.isClosed) return
    this.state = { past, present: { ...present, figures: mergeStageStatistics(present.figures, statistics) } }
    this.stopTimer ??= this.init.scheduler.after(FLUSH_DELAY_MS, () => void this.flush())
  }

  /** Never rejects, because a failure to save statistics must not fail a task. */
  async flush(): Promise<void> {
    if (this.stopTimer === undefined) return
    await this.save().catch((thrown: unknown) =>
      this.init.logger.warn(
        { err: toCodedError(thrown) },
        'the statistics of the rollout could not be saved',
      ),
    )
  }

  close(): Promise<void> {
    this.isClosed = true
    return this.flush()
  }

  private save(): Promise<void> {
    this.stopTimer?.()
    this.stopTimer = undefined
    return this.init.meta.put(KEY, new TextEncoder().encode(toJson(this.state)))
  }
}
