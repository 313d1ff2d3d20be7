/** Drives the pure queue (`src/queue`): gathers its inputs, runs its effects, and owns its timer and its long polls. It holds no rule. */

import {
  type Clock,
  isNetworkError,
  LIMITS,
  type NodeId,
  type PeerId,
  type TaskId,
  toCodedError,
  unreachable,
} from '../../base/index.ts'
import type { Candidate } from '../../placement/index.ts'
import {
  applyReply,
  describeForPreparation,
  dropPlaceholder,
  EMPTY_QUEUE,
  type GpuClaimInput,
  listOpenPreparations,
  type PlacementFilter,
  type Preparation,
  planPlaceholder,
  planQueue,
  planTask,
  type QueueEffect,
  type QueuePlan,
  type QueueReply,
  type QueueView,
  SOON_MS,
} from '../../queue/index.ts'
import {
  isTaskOnHold,
  type SubmitterEvent,
  type TaskRecord,
  uploadedFolderOf,
  type WorkerResourceShortage,
} from '../../task/index.ts'
import type { Rpc } from '../peers/rpc.ts'
import { type Scheduler, type StopTimer, sleep } from '../transport/ports.ts'
import {
  CLAIM_CAPACITY_RPC,
  CLAIM_POLL_MS,
  PREPARATION_POLL_MS,
  PREPARATION_SILENCE_MS,
  PREPARE_TASK_RPC,
} from '../worker/queue-requests.ts'
import { buildPlacementCandidates, type CandidateInit, type CandidateParts } from './candidates.ts'
import { buildPlacementPolicy } from './placing.ts'
import type { Submitter } from './submitter.ts'

/** The minimum pause after a scan, as a multiple of the scan's duration. */
const REST_FACTOR = 9

interface QueueDriverInit extends CandidateInit {
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly hooks: CandidateInit['hooks'] & {
    one(name: 'isOutsideCanary'): QueueView['isOutsideCanary']
    all(name: 'filter'): readonly PlacementFilter[]
    all(name: 'onGpusWanted'): readonly ((peer: PeerId, uuids: readonly string[]) => void)[]
  }
}

/** The node components from which the queue's inputs are read. */
interface QueueParts extends CandidateParts {
  readonly rpc: Rpc
  readonly submitter: Submitter
}

export class QueueDriver {
  private readonly init: QueueDriverInit
  private readonly node: QueueParts
  private state = EMPTY_QUEUE
  /** The next scan; `undefined` while no task waits. */
  private next: { readonly at: number; readonly cancel: StopTimer } | undefined
  private restsUntil = 0

  constructor(init: QueueDriverInit, node: QueueParts) {
    this.init = init
    this.node = node
  }

  /** The argument of the functions in `src/queue`. Do not keep it across an `await`. */
  view(): QueueView {
    const { config, clock, scheduler, hooks } = this.init
    const { submitter, membership, rpc } = this.node
    return {
      state: this.state,
      time: { wall: clock.wall(), boot: clock.now() },
      nowMs: scheduler.now(),
      isScanPending: this.next !== undefined,
      tasks: submitter.unfinished().map(({ task }) => task.record),
      members: this.members(),
      policy: { ...buildPlacementPolicy(config), exclude: new Set() },
      settings: config,
      filters: hooks.all('filter'),
      isOutsideCanary: hooks.one('isOutsideCanary'),
      findTask: (id) => submitter.get(id)?.task.record,
      listAllTasks: () => submitter.records(),
      isBackground: (id) => submitter.pools.isBackground(id),
      readOverbooking: (array) => submitter.overbookingOf(array),
      listFailingWorkers: (array) => submitter.listAvoidedBy(array),
      findNodeRecord: (peer) => membership.member(peer)?.record,
      nameOf: rpc.nameOf,
    }
  }

  /** Returns all nodes of the mesh as placement candidates. */
  members(): readonly Candidate[] {
    return buildPlacementCandidates(this.init, this.node)
  }

  /** Tries to place a task, and returns the outcome as an event for the task's state machine. */
  place(record: TaskRecord, refused: readonly PeerId[], shortage?: WorkerResourceShortage): SubmitterEvent {
    const [plan, event] = planTask(this.view(), record, refused, shortage)
    this.run(plan)
    return event
  }

  setPlaceholder(id: TaskId, input: GpuClaimInput): void {
    this.run(planPlaceholder(this.view(), id, input))
  }

  dropPlaceholder(id: TaskId): void {
    this.state = dropPlaceholder(this.state, id)
  }

  /** Whether the worker may fetch the folder of this task or array. */
  isPreparedBy(peer: PeerId, id: string): boolean {
    return listOpenPreparations(this.state, peer).some((one) => one.id === id)
  }

  /** Schedules an early scan if tasks are waiting. Called when the mesh has changed. */
  changed(): void {
    if (this.next !== undefined) this.scanIn(SOON_MS)
  }

  policyChanged(): void {
    this.apply({ type: 'policy-changed' })
  }

  stop(): void {
    this.next?.cancel()
    this.next = undefined
    this.apply({ type: 'stopping' })
  }

  private scanIn(delayMs: number): void {
    const { scheduler } = this.init
    const now = scheduler.now()
    const at = Math.max(now + delayMs, this.restsUntil)
    if (this.next !== undefined && this.next.at <= at) return
    this.next?.cancel()
    this.next = { at, cancel: scheduler.after(at - now, () => this.scan()) }
  }

  private scan(): void {
    this.next = undefined
    const startedAt = this.init.scheduler.now()
    // A task ends its own pause, and then calls `place`.
    for (const one of this.node.submitter.unfinished())
      if (isTaskOnHold(one.task.record)) one.handle({ type: 'hold-checked' })
    this.run(planQueue(this.view()), startedAt)
  }

  private apply(reply: QueueReply): void {
    this.run(applyReply(this.state, reply))
  }

  private run({ state, effects, turns, scanInMs }: QueuePlan, startedAt = 0): void {
    this.state = state
    for (const effect of effects) this.runEffect(effect)
    const now = this.init.scheduler.now()
    if (turns !== undefined) this.restsUntil = now + REST_FACTOR * (now - startedAt)
    if (scanInMs !== undefined) this.scanIn(scanInMs)
  }

  private runEffect(effect: QueueEffect): void {
    const { submitter, rpc } = this.node
    switch (effect.type) {
      case 'tell-task':
        return submitter.find(effect.taskId).handle(effect.event)
      case 'send-claims':
        return void this.pollClaims(effect)
      case 'prepare':
        return void this.pollPreparation(effect.preparation)
      case 'cancel-preparation': {
        const { peer, id } = effect.preparation
        // A worker that does not hear this notices the silence.
        return void rpc
          .request(peer, PREPARE_TASK_RPC, { taskId: Number(id) }, PREPARATION_SILENCE_MS)
          .catch(() => undefined)
      }
      case 'show-progress': {
        const { peer, id, status } = effect.preparation
        return submitter.get(id)?.showPreparation(rpc.nameOf(peer) as NodeId, status.progress)
      }
      case 'unload-gpus':
        for (const tell of this.init.hooks.all('onGpusWanted')) tell(effect.peer, effect.uuids)
        return
      case 'wake':
        return this.init.hooks.one('sleepers')?.want(effect.peer)
      case 'scan-soon':
        return this.changed()
      case 'scan-after-task':
        return void submitter.find(effect.taskId).ended.then(() => this.changed())
      default:
        return unreachable(effect)
    }
  }

  private async pollClaims({ peer, line }: Extract<QueueEffect, { type: 'send-claims' }>): Promise<void> {
    const answer = await this.node.rpc
      .request(peer, CLAIM_CAPACITY_RPC, { claims: line.claims, ...line.answer }, 2 * CLAIM_POLL_MS)
      .catch(() => undefined)
    this.apply({ type: 'claims', peer, line, answer })
  }

  private async pollPreparation(first: Preparation): Promise<void> {
    const { scheduler } = this.init
    const { id, peer, record, serial } = first
    const task = describeForPreparation(record)
    const hasSetup = task && uploadedFolderOf(task.work)?.setup !== undefined
    const work = hasSetup ? this.node.submitter.get(record.taskId)?.withExported(task.work) : undefined
    const request = { taskId: Number(id), task: task && work ? { ...task, work } : task }
    const stopTimer = scheduler.after(LIMITS.preparationAwaitedMs, () =>
      this.apply({ type: 'preparation-slow', preparation: first }),
    )
    for (let preparation: Preparation | undefined = first; preparation !== undefined;) {
      const before = preparation.status
      const isNew = before === first.status
      const status = await this.node.rpc
        .request(peer, PREPARE_TASK_RPC, { ...request, isNew }, PREPARATION_SILENCE_MS / 2)
        .catch((thrown: unknown) => {
          return isNetworkError(toCodedError(thrown))
            ? sleep(scheduler, PREPARATION_POLL_MS).then(() => before)
            : ({ state: 'over' } as const)
        })
      this.apply({ type: 'preparation', preparation, status })
      preparation = listOpenPreparations(this.state, peer).find((one) => one.serial === serial)
    }
    stopTimer()
  }
}
