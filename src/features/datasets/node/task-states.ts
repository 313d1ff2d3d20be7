/** On the machine that holds a task: fixes the states of its data sets, and vouches for its workers. */

import {
  CodedError,
  type FixedDataset,
  includesTask,
  listTasksOfRanges,
  type Notice,
  notice,
  type PeerId,
  type TaskId,
  taskId,
} from '../../../base/index.ts'
import { formatDuration } from '../../../base/values/index.ts'
import type { Problem } from '../../../node/control/index.ts'
import { findDatasetOwner, type Host, recordTakenDataset } from '../../../node/index.ts'
import { describeTaskHold, type TaskRecord } from '../../../task/index.ts'
import type { FilesService } from '../../files/index.ts'
import { type Dataset, formatDataset, listDatasets } from '../core/dataset.ts'
import { passTurn, type Turn } from '../core/turns.ts'
import { isOn } from './holders.ts'
import { CONFIRM_DATASET, LIST_ENDED_TASKS, TAKE_DATASET, UNPIN_STATES } from './messages.ts'
import { ANSWER_MS_MAX } from './source.ts'

export const describeOldCopy = (dataset: Dataset, ageMs: FixedDataset['ageMs']): readonly Notice[] =>
  notice('dataset.old_copy', { ...dataset, age: ageMs === undefined ? undefined : formatDuration(ageMs) })

const listOldCopies = ({ datasets = [], demand }: TaskRecord): readonly Notice[] =>
  datasets.flatMap(({ name, ageMs }) =>
    listDatasets(demand.resources).flatMap((one) => (one.name === name ? describeOldCopy(one, ageMs) : [])),
  )

export class TaskStates {
  private readonly host: Host
  private readonly files: () => FilesService
  /** For each unfinished task or array whose data a worker has asked for, by the name of the data set. */
  private readonly turns = new Map<TaskId, Map<string, Turn | undefined>>()

  constructor(host: Host, files: () => FilesService) {
    this.host = host
    this.files = files
    const { rpc, submitter } = host.node
    rpc.handle(CONFIRM_DATASET, ({ path, task, worker, source }, from) => {
      const isNamed = (one: Dataset): boolean =>
        one.path === path && host.registry.peerOf(one.source) === (source ?? from)
      this.findTask(task, worker as PeerId, path, isNamed)
      return {}
    })
    rpc.handle(LIST_ENDED_TASKS, ({ tasks }) => ({
      tasks: tasks.filter((one) => submitter.get(taskId(one))?.isEnded !== false),
    }))
    rpc.handle(TAKE_DATASET, async ({ task, name, has, yields }, worker) => {
      const { submission, dataset } = this.findTask(task, worker, name, (one) => one.name === name)
      const whole = findDatasetOwner(submitter, submission)
      const owner = whole.task.taskId
      const turns = this.turns.get(owner) ?? this.follow(whole)
      if (has) {
        recordTakenDataset(submitter, submission, { ...has, name, option: formatDataset(dataset) }, worker)
        for (const one of [whole, submission]) one.addFolderNotices(listOldCopies(whole.task.record))
      }
      const findFixed = () => whole.task.record.datasets?.find((one) => one.name === name)
      const needs = findFixed() || yields ? {} : await this.findNeedsOfAfter(whole.task.record, dataset)
      const fixed = findFixed()
      if (fixed) return await whole.written().then(() => ({ owner, fixed, hasTurn: false }))
      if (needs.isSourceOutdated) return { owner, hasTurn: false, ...needs }
      const turn = passTurn(turns.get(name), { worker, yields }, host.scheduler.now())
      turns.set(name, turn)
      return { owner, hasTurn: turn?.worker === worker, ...needs }
    })
  }

  /** A state must have what the tasks of the chain have written into the data set. An old copy has that if a task behind all of them took it. */
  private async findNeedsOfAfter(
    record: TaskRecord,
    dataset: Dataset,
  ): Promise<{ isSourceOutdated?: boolean; fallbacks?: string[]; checkedAfterUnixMs?: number }> {
    const { identity, node } = this.host
    const { path: ownFolder, after: tasks } = record.folder ?? {}
    if (ownFolder === undefined || !tasks?.length) return {}
    const chain = listTasksOfRanges(tasks).flatMap((id) => node.submitter.get(id)?.task.record ?? [])
    const { listDatasetParts, transfers } = this.files()
    const found = await Promise.all(
      listDatasetParts([record, ...chain], dataset, { here: identity.nodeId, ownFolder }).map((part) =>
        transfers.client.call('findResultsInFolder', { ...part, tasks }),
      ),
    )
    if (found.some(({ pending }) => pending !== undefined)) return { isSourceOutdated: true }
    const checkedAfterUnixMs = this.findLastUnseenWrite(record, chain, dataset.source)
    const makers = found.flatMap((one) => one.makers)
    if (makers.length === 0) return { checkedAfterUnixMs }
    const fallbacks = chain
      .filter((one) => makers.every((maker) => includesTask(one.folder?.after ?? [], maker)))
      .flatMap(
        ({ datasets }) => datasets?.find(({ option }) => option === formatDataset(dataset))?.state ?? [],
      )
    return { fallbacks, checkedAfterUnixMs }
  }

  /** The result log here does not show what a task has done on the source itself, or what a task of another keeper has written. */
  private findLastUnseenWrite(record: TaskRecord, chain: readonly TaskRecord[], source: string): number {
    const ends = listTasksOfRanges(record.folder?.after).map((id) => {
      const earlier = chain.find((one) => one.taskId === id)
      if (earlier)
        return this.mayHaveRunOn(earlier, source) ? (earlier.endedUnixMs ?? this.host.clock.wall()) : 0
      // A task of another keeper had ended when the first task behind it was submitted.
      const behind = [record, ...chain].filter((one) => includesTask(one.folder?.after ?? [], id))
      return Math.min(...behind.map((one) => one.createdUnixMs))
    })
    return Math.max(0, ...ends)
  }

  private mayHaveRunOn(record: TaskRecord, name: string): boolean {
    const { array, attempt, earlier = [], on } = record
    const members = this.host.node.submitter.membersOf(record.taskId)
    // The records of an array's members may be gone.
    if (array && members.length < array.next && (on ?? name) === name) return true
    return (
      [attempt, ...earlier].some((one) => one?.nodeId === name) ||
      members.some(({ task }) => this.mayHaveRunOn(task.record, name))
    )
  }

  listProblems(): readonly Problem[] {
    return [...this.listWaitsForSource(), ...this.listWaitsForCopy(), ...this.listUsesOfOldCopies()]
  }

  /** An array is listed once, however many of its members wait. */
  private listWaitsForCopy(): readonly Problem[] {
    const { node, registry } = this.host
    const owners = node.submitter
      .unfinished()
      .filter(({ task }) => task.record.reason === 'dataset_away')
      .map((one) => findDatasetOwner(node.submitter, one))
    return [...new Set(owners)].flatMap(({ task: { record } }): Problem | [] => {
      const away = listDatasets(record.demand.resources).filter(({ source }) => {
        const peer = registry.peerOf(source)
        return peer !== undefined && !isOn(this.host, peer) && !node.findMissingPath(peer)
      })
      if (away.length === 0) return []
      const names = away.map(({ source, path }) => `${source}:${path}`).join(' and ')
      return {
        kind: 'fault',
        code: 'dataset.source_away',
        fault: `task ${record.name ?? record.taskId} waits for the data set ${names}, whose source is out of reach`,
        remedy: `switch ${[...new Set(away.map(({ source }) => source))].join(' and ')} on`,
      }
    })
  }

  private listWaitsForSource(): readonly Problem[] {
    const { node, registry } = this.host
    return node.submitter.unfinished().flatMap(({ task: { record } }): Problem | [] => {
      const { reason, typedOn, name, taskId: id } = record
      const source = reason === 'dataset_outdated' && typedOn && registry.peerOf(typedOn)
      if (!source || node.membership.isReachable(source)) return []
      return {
        kind: 'fault',
        code: 'dataset.source_away',
        fault: `task ${name ?? id} ${describeTaskHold(record)?.detail}`,
        remedy: `switch ${typedOn} on`,
      }
    })
  }

  /** The unfinished tasks that have an old copy, because its source was out of reach. */
  private listUsesOfOldCopies(): readonly Problem[] {
    return this.host.node.submitter.unfinished().flatMap(({ task: { record } }) =>
      (record.partOf === undefined ? listOldCopies(record) : []).map(({ text }) => ({
        kind: 'fault',
        code: 'dataset.old_copy',
        fault: `task ${record.name ?? record.taskId}: ${text}`,
        remedy: `if the data has changed since, cancel the task, and type \`populi retry ${record.taskId}\` when its source is back`,
      })),
    )
  }

  /** @throws CodedError `dataset.not_named` unless the worker has or prepares that task, and the task has such a data set. */
  private findTask(task: string, worker: PeerId, path: string, isNamed: (one: Dataset) => boolean) {
    const { rpc, submitter, queue } = this.host.node
    const submission = submitter.get(taskId(task))
    const record = submission?.task.record
    const isWorker = record?.attempt?.peer === worker || queue.isPreparedBy(worker, task)
    const dataset = listDatasets(record?.demand.resources).find(isNamed)
    if (submission?.isEnded === false && isWorker && dataset) return { submission, dataset }
    throw new CodedError('dataset.not_named', { node: rpc.nameOf(worker), path })
  }

  /** Tells the workers of the task's end. One that misses this asks by itself. */
  private follow({ task, ended }: ReturnType<typeof findDatasetOwner>): Map<string, Turn | undefined> {
    const turns = new Map<string, Turn | undefined>()
    this.turns.set(task.taskId, turns)
    void ended.then(() => {
      this.turns.delete(task.taskId)
      for (const peer of new Set(task.record.datasets?.flatMap(({ holders = [] }) => holders as PeerId[])))
        this.host.node.rpc
          .request(peer, UNPIN_STATES, { task: task.taskId }, ANSWER_MS_MAX)
          .catch(() => undefined)
    })
    return turns
  }
}
