/** Has workers prepare this node's waiting tasks, and keeps a task from taking GPUs before it is ready for them (ADR 0126). */

import {
  CodedError,
  formatSize,
  isStepWait,
  LIMITS,
  type NodeId,
  type PeerId,
  type TaskId,
  toCodedError,
} from '../../base/index.ts'
import {
  type Candidate,
  findGpuLines,
  type PlacementChoice,
  type PlacementPolicy,
  type PlacementTask,
  type PlacementTurn,
} from '../../placement/index.ts'
import type { SubmitterEvent, TaskRecord } from '../../task/index.ts'
import type { Rpc } from '../peers/rpc.ts'
import { type Scheduler, sleep } from '../transport/ports.ts'
import {
  PREPARATION_POLL_MS,
  PREPARATION_SILENCE_MS,
  PREPARE_TASK_RPC,
  type PreparationStatus,
} from '../worker/preparation-messages.ts'
import { listOfferTargets } from './claim-plan.ts'
import {
  chooseLikelyWorkers,
  describeForPreparation,
  limitPreparations,
  needsPreparation,
  type PreparationWish,
  readPreparationId,
  readPreparationSlot,
} from './preparation-plan.ts'
import type { Submission } from './submission.ts'

interface Preparation extends PreparationWish {
  readonly id: TaskId
  status: PreparationStatus
  /** It takes so long that ready tasks may pass. */
  isSlow: boolean
  /** The task has had its turn at this worker. */
  wasChosen: boolean
}

interface TaskPreparationsInit {
  readonly rpc: Rpc
  readonly scheduler: Scheduler
  readonly find: (id: TaskId) => Submission | undefined
  /** Whether the worker has a queue for GPUs. */
  readonly canPrepare: (peer: PeerId) => boolean
  /** The members that the task's array will make after this one. */
  readonly countSuccessors: (id: TaskId) => number
  readonly changed: () => void
}

/** A later attempt is placed at once, because only that placement avoids the machines on which the task has failed. */
const waitsForPreparation = (record: TaskRecord): boolean =>
  needsPreparation(record) && record.demand.noWait !== true && record.attempts <= (record.declined ?? 0)

const awaitsSource = ({ status }: Pick<Preparation, 'status'>): boolean =>
  status.state === 'fetching' && status.progress?.waits !== undefined

const listChosenPeers = (choice: PlacementChoice): readonly PeerId[] =>
  choice.surface === 'none' ? [] : (choice.group ?? [choice]).map(({ peer }) => peer)

/** The workers that are about to use what they have prepared. */
export const listFillingWorkers = (record: TaskRecord): readonly PeerId[] =>
  needsPreparation(record) && !isStepWait(record.reason) ? listOfferTargets(record) : []

export class TaskPreparations {
  private readonly init: TaskPreparationsInit
  private all: readonly Preparation[] = []

  constructor(init: TaskPreparationsInit) {
    this.init = init
  }

  /** Whether the worker may fetch the folder of this task or array. */
  isAskedOf(peer: PeerId, id: string): boolean {
    return this.all.some((one) => one.peer === peer && one.id === id && one.status.state !== 'over')
  }

  /** @returns the event that replaces that of `choice`, if a preparation holds the task up or has something to say. */
  findWait(record: TaskRecord, choice: PlacementChoice): SubmitterEvent | undefined {
    if (!needsPreparation(record)) return undefined
    const unready = listChosenPeers(choice).find((peer) => !this.isReady(record, peer))
    if (unready === undefined && choice.surface !== 'none') return undefined
    const own = this.listOf(record)
    const [failed, setup] = [
      own.find(({ status }) => status.failure),
      own.find(({ status }) => status.state === 'setting_up'),
    ]
    if (failed) return { type: 'must-wait', reason: 'preparation_failed', detail: this.describeOne(failed) }
    if (own.length > 0 && own.every(awaitsSource))
      return { type: 'must-wait', reason: 'dataset_away', detail: 'the source of a data set is out of reach' }
    if (setup) return { type: 'must-wait', reason: 'setting_up', detail: this.describeOne(setup) }
    return (
      unready && {
        type: 'must-wait',
        reason: 'preparing',
        detail: `${this.init.rpc.nameOf(unready)} is preparing it`,
      }
    )
  }

  /** Whether the task keeps only its place at a worker, and leaves the GPUs to ready tasks. */
  letsOthersPass(record: TaskRecord, choice: PlacementChoice, peer: PeerId): boolean {
    if (!waitsForPreparation(record)) return false
    const chosen = listChosenPeers(choice)
    const waitsElsewhere = !chosen.includes(peer) && chosen.some((one) => !this.isReady(record, one))
    if (waitsElsewhere && !this.spreads(record)) return true
    const isLate = (at: PeerId): boolean => {
      if (this.isReady(record, at)) return false
      const there = this.all.filter((one) => one.peer === at)
      const inSlot = there.find((one) => readPreparationSlot(one.record) === readPreparationSlot(record))
      return inSlot?.isSlow ?? (there.length >= LIMITS.preparedTasksMax && there.some(({ isSlow }) => isSlow))
    }
    return (chosen.includes(peer) ? chosen : [peer]).some(isLate)
  }

  describeForPlacement(record: TaskRecord | undefined): Pick<PlacementTask, 'preparedOn' | 'lateOn'> {
    const all = record === undefined ? [] : this.listOf(record)
    if (record === undefined || all.length === 0) return {}
    const spreads = this.spreads(record)
    return {
      preparedOn: all.flatMap(({ peer, status }) => (status.failure || awaitsSource({ status }) ? [] : peer)),
      lateOn: all.flatMap(({ peer, status, isSlow }) =>
        status.failure || awaitsSource({ status }) || (isSlow && spreads) ? peer : [],
      ),
    }
  }

  /** One clause for each worker. It quotes no output. */
  describe(record: TaskRecord): readonly { readonly peer: PeerId; readonly text: string }[] {
    return (record.state === 'queued' ? this.listOf(record) : []).map((one) => ({
      peer: one.peer,
      text: this.describeOne(one).replace(/\n.*/s, ''),
    }))
  }

  listFailures(peer: PeerId): readonly CodedError[] {
    return this.all.flatMap(({ id: taskId, peer: at, status: { failure } }) =>
      failure && at === peer && this.init.find(taskId)?.task.record.state === 'queued'
        ? new CodedError('task.preparation_failed', {
            taskId,
            reason: `${failure.error}`.replace(/\n.*/s, ''),
          })
        : [],
    )
  }

  /** Starts and ends preparations after a scan of the queue. */
  update(
    turns: readonly PlacementTurn[],
    records: readonly TaskRecord[],
    candidates: readonly Candidate[],
    policy: PlacementPolicy,
  ): void {
    const waiting = turns.flatMap((turn) => {
      const record = this.init.find(turn.waiting.task.id)?.task.record
      return record?.state === 'queued' && needsPreparation(record) ? { ...turn, record } : []
    })
    if (waiting.length + this.all.length === 0) return
    const wish = (record: TaskRecord, peers: readonly PeerId[]): PreparationWish[] =>
      peers.filter(this.init.canPrepare).map((peer) => ({ record, peer }))
    const placed = records
      .flatMap((record) => wish(record, listFillingWorkers(record)))
      .filter((one) => this.find(one)?.status.state === 'over')
    const chosen = waiting.flatMap(({ record, choice }) => wish(record, listChosenPeers(choice)))
    const [promised, likely]: [PreparationWish[], PreparationWish[]] = [[], []]
    for (const [
      at,
      {
        record,
        choice,
        waiting: { task },
      },
    ] of waiting.entries()) {
      const begun = this.listOf(record).map(({ peer }) => peer)
      if (at >= LIMITS.gpuClaimsMax && begun.length === 0) continue
      const lines = findGpuLines(task, candidates, policy)
      promised.push(...lines.map(({ peer }) => ({ record, peer })).filter((one) => this.find(one)?.wasChosen))
      if (choice.surface !== 'none' && this.init.countSuccessors(task.id) === 0) continue
      // One upload at a time, because they share this machine's link.
      const isUploading = this.listOf(record).some(
        (one) => one.status.state === 'fetching' && !awaitsSource(one),
      )
      likely.push(
        ...wish(record, chooseLikelyWorkers(lines, begun).slice(0, begun.length + Number(!isUploading))),
      )
    }
    // An array has no waiting member for a moment after each placement.
    const ofArrays = this.all.filter(({ id }) =>
      records.some((one) => one.partOf === id && listFillingWorkers(one).length > 0),
    )
    this.keepOnly(limitPreparations([...placed, ...chosen, ...ofArrays, ...promised, ...likely]))
    for (const one of chosen.flatMap((wished) => this.find(wished) ?? [])) one.wasChosen = true
  }

  stop(): void {
    this.keepOnly([])
  }

  private keepOnly(wishes: readonly PreparationWish[]): void {
    const before = this.all
    this.all = wishes.map(
      (wish) =>
        this.find(wish) ?? {
          ...wish,
          id: readPreparationId(wish.record),
          status: { state: 'fetching' },
          isSlow: false,
          wasChosen: false,
        },
    )
    // A worker that does not hear this notices the silence.
    for (const { peer, id } of before.filter((one) => !this.all.includes(one) && one.status.state !== 'over'))
      this.init.rpc
        .request(peer, PREPARE_TASK_RPC, { taskId: Number(id) }, PREPARATION_SILENCE_MS)
        .catch(() => undefined)
    for (const one of this.all) if (!before.includes(one)) void this.poll(one)
  }

  private async poll(one: Preparation): Promise<void> {
    const { rpc, scheduler, changed, find } = this.init
    const request = { taskId: Number(one.id), task: describeForPreparation(one.record) }
    const stopTimer = scheduler.after(LIMITS.preparationAwaitedMs, () => {
      one.isSlow = true
      changed()
    })
    const unasked = one.status
    while (this.all.includes(one) && one.status.state !== 'over') {
      const before = one.status
      one.status = await rpc
        .request(
          one.peer,
          PREPARE_TASK_RPC,
          { ...request, isNew: before === unasked },
          PREPARATION_SILENCE_MS / 2,
        )
        .catch((thrown: unknown) => {
          const { code } = toCodedError(thrown)
          const mayPass = code.startsWith('net.') || code === 'operation.timeout'
          return mayPass
            ? sleep(scheduler, PREPARATION_POLL_MS).then(() => before)
            : ({ state: 'over' } as const)
        })
      const isShown = one === this.listOf(one.record).find(({ status }) => status.progress)
      if (isShown || one.status.state === 'over')
        find(one.id)?.showPreparation(rpc.nameOf(one.peer) as NodeId, one.status.progress)
      if (one.status.state !== before.state || awaitsSource(one) !== awaitsSource({ status: before }))
        changed()
    }
    stopTimer()
    one.isSlow = false
  }

  private describeOne({ peer, status: { state, progress, failure } }: Preparation): string {
    const node = this.init.rpc.nameOf(peer)
    if (failure) return `${node} could not prepare it: ${failure.error}`
    if (state !== 'fetching')
      return state === 'over' ? `${node} is ready for it` : `${node} is running its setup`
    if (progress?.waits) return `${node} waits for the source of a data set`
    if (progress?.pull) return `${node} is fetching ${progress.pull.image}`
    return progress
      ? `${node} is fetching its files, and has ${formatSize(progress.bytes)} of ${formatSize(progress.bytesTotal)}`
      : `${node} is preparing it`
  }

  /** An array goes on elsewhere, if it has later members for the workers that are still preparing. */
  private spreads(record: TaskRecord): boolean {
    return (
      this.init.countSuccessors(record.taskId) >=
      Math.max(1, this.listOf(record).filter(({ isSlow }) => isSlow).length)
    )
  }

  private isReady(record: TaskRecord, peer: PeerId): boolean {
    return (
      !waitsForPreparation(record) ||
      !this.init.canPrepare(peer) ||
      this.find({ record, peer })?.status.state === 'over'
    )
  }

  private find({ record, peer }: PreparationWish): Preparation | undefined {
    return this.listOf(record).find((one) => one.peer === peer)
  }

  private listOf(record: TaskRecord): readonly Preparation[] {
    return this.all.filter(({ id }) => id === readPreparationId(record))
  }
}
