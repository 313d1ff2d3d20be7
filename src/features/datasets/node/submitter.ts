/** On the machine where a task is typed: checks its data sets, and knows when this machine may sleep. */

import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import {
  CodedError,
  type FixedDataset,
  invalidInput,
  isAtOrBelow,
  isNetworkError,
  isSameDatasetState,
  LIMITS,
  listTasksOfRanges,
  type PeerId,
  type TaskId,
  type TaskRanges,
  toCodedError,
} from '../../../base/index.ts'
import { isExpectedToSleep } from '../../../membership/index.ts'
import { CORE_CALLS, type RunRequest } from '../../../node/control/index.ts'
import { createNoSuchNodeError, type Host } from '../../../node/index.ts'
import { ADMIN } from '../../../node/roles/index.ts'
import { areOverlapping, type FilesService } from '../../files/index.ts'
import { keepersFeature } from '../../keepers/index.ts'
import { type Dataset, formatDataset, listDatasets, withDatasets } from '../core/dataset.ts'
import type { AwaitedDatasets } from '../spec.ts'
import { askForVersions } from './holders.ts'
import { INSPECT_DATASET } from './messages.ts'
import { ANSWER_MS_MAX, type DatasetSource } from './source.ts'

/** A data set takes the place of whatever the copy has under that name. @throws CodedError `input.invalid` */
function checkName(dataset: Dataset, all: readonly Dataset[], { folder, demand }: RunRequest): void {
  const { name } = dataset
  const refuse = (accepts: string): CodedError => invalidInput('--dataset', name, accepts)
  if (folder === undefined || isAtOrBelow(folder.inside ?? '', name))
    throw refuse('a folder that the command does not start in')
  const twin = all.find((other) => other !== dataset && areOverlapping(other.name, name))
  if (twin)
    throw refuse(`names that do not overlap; for ${dataset.path} and ${twin.path}, name a folder above both`)
  const live = demand?.resources?.live ?? []
  const clash = [...folder.also, ...(folder.alsoIfThere ?? []), ...live, folder.checkpoint ?? []]
    .flat()
    .find((path) => isAtOrBelow(path, name))
  if (clash)
    throw refuse(
      `a folder that no other option names a part of; leave out ${clash}, also in populi.project.toml`,
    )
}

const liesInFolder = ({ path, name }: Dataset, { folder }: RunRequest): boolean =>
  folder !== undefined && path === join(folder.path, name)

export class DatasetSubmitter {
  private readonly host: Host
  private readonly files: () => FilesService
  private readonly source: DatasetSource
  /** `submit` asks about its task again and again, and a listing takes seconds. */
  private listed:
    | { readonly task: TaskId; readonly states: Map<string, Promise<string | undefined>> }
    | undefined

  constructor(host: Host, files: () => FilesService, source: DatasetSource) {
    this.host = host
    this.files = files
    this.source = source
  }

  /** Names the sources, and asks those that are on. @throws CodedError `dataset.*`, `files.*`, `role.not_allowed`, `task.no_such_node` */
  async completeRequest(request: RunRequest): Promise<RunRequest> {
    const datasets = listDatasets(request.demand?.resources)
    for (const one of datasets) checkName(one, datasets, request)
    if (datasets.length === 0) return request
    const { core, identity } = this.host
    const named = datasets.map((one) => ({ ...one, source: core.existing(one.source || identity.nodeId) }))
    const findState = (one: Dataset) => request.datasets?.find(({ option }) => option === formatDataset(one))
    const check = (one: Dataset): Promise<void> =>
      this.check(one, findState(one)).catch((thrown: unknown) => {
        const isMissing = ['files.absent', 'dataset.empty'].includes(toCodedError(thrown).code)
        // A task in `--after` may make it.
        const mayCome = request.after?.length && one.source === identity.nodeId && liesInFolder(one, request)
        if (!isMissing || !mayCome) throw thrown
      })
    await Promise.all(named.map(check))
    const kept = named.flatMap((one) => findState(one) ?? [])
    const { datasets: _, ...rest } = withDatasets(request, named)
    return { ...rest, ...(kept.length > 0 && { datasets: kept }) }
  }

  /** A state that a retry keeps does not need its source while a worker has it. */
  private async check(dataset: Dataset, fixed: FixedDataset | undefined): Promise<void> {
    const { identity, registry, node } = this.host
    const { source, path } = dataset
    const peer = registry.peerOf(source)
    if (peer === undefined) throw createNoSuchNodeError(source, registry.names())
    const refusal = peer === identity.peerId ? undefined : node.rights.refusalHere(ADMIN)
    if (refusal !== undefined) throw refusal
    if (fixed !== undefined) return await this.requireState(dataset, peer, fixed)
    if (peer === identity.peerId) return await this.source.require(path)
    if (node.membership.isReachable(peer))
      await node.rpc.request(peer, INSPECT_DATASET, { path }, ANSWER_MS_MAX).catch((thrown: unknown) => {
        if (!isNetworkError(toCodedError(thrown))) throw thrown
      })
  }

  /** If a machine cannot tell, the worker finds out before it starts the command. @throws CodedError `dataset.state_gone` */
  private async requireState(
    dataset: Dataset,
    source: PeerId,
    { state, holders = [] }: FixedDataset,
  ): Promise<void> {
    const { path } = dataset
    const { offers, silent } = await askForVersions(this.host, source, path, holders)
    if (offers.some((one) => isSameDatasetState(one.state, state)) || silent.length > 0) return
    const { identity, node } = this.host
    const asked =
      source === identity.peerId
        ? this.source.describe(path)
        : node.rpc.request(source, INSPECT_DATASET, { path, wantsState: true }, LIMITS.datasetListingMsMax)
    const now = (await asked.catch(() => undefined))?.state
    if (now !== undefined && !isSameDatasetState(now, state))
      throw new CodedError('dataset.state_gone', { ...dataset, state })
  }

  /**
   * The workers get a data set from each other, so one machine that stays on is enough. It needs the state of the task, or the present one
   * if none is fixed yet.
   */
  async listAwaited(task: TaskId): Promise<AwaitedDatasets> {
    const { identity, node, control, registry } = this.host
    const request = this.findHandedRequest(task)
    const own = listDatasets(request?.demand?.resources).filter(({ source }) => source === identity.nodeId)
    if (request === undefined || own.length === 0) return { names: [], isFetching: false }
    const view = await control
      .as('node', CORE_CALLS)
      .task(task)
      .catch(() => undefined)
    const [keeper, placed] = [view?.submitter, view?.node].map((name) => name && registry.peerOf(name))
    const staysOn = (peer: PeerId): boolean =>
      peer !== identity.peerId &&
      (peer === keeper ||
        (peer === placed && !view?.array) ||
        !isExpectedToSleep(node.membership.member(peer)?.record))
    const all = own.map(async (dataset) => {
      const { name, path } = dataset
      const fixed = view?.datasets?.find((one) => one.name === name)
      const isOpen =
        !fixed && (await this.mayGetResults(dataset, request, keeper || undefined, view?.folder?.after ?? []))
      const state = isOpen ? undefined : (fixed?.state ?? (await this.readState(task, path)))
      const isWanted = (copy: string): boolean => state !== undefined && isSameDatasetState(copy, state)
      const { offers, isFetching } = await askForVersions(
        this.host,
        identity.peerId,
        path,
        fixed?.holders ?? [],
      )
      const isKept = offers.some((one) => isWanted(one.state) && staysOn(one.peer))
      return { names: isKept ? [] : [name], isFetching }
    })
    const found = await Promise.all(all)
    return { names: found.flatMap(({ names }) => names), isFetching: found.some((one) => one.isFetching) }
  }

  /** Whether the tasks of the chain have written into a data set, or still may. No earlier copy of it serves then. */
  private async mayGetResults(
    dataset: Dataset,
    request: RunRequest,
    keeper: PeerId | undefined,
    tasks: TaskRanges,
  ): Promise<boolean> {
    const { identity } = this.host
    const { keeperFiles, transfers, locateDataset, locateOutsideDataset } = this.files()
    const path = resolve(homedir(), dataset.path)
    const handed = this.host.use(keepersFeature)?.listHandOvers() ?? []
    for (const id of listTasksOfRanges(tasks)) {
      const entry = handed.find((one) => one.taskId === id)
      // The keeper cannot tell what a task of another machine has written, or one that runs on the source.
      if (entry === undefined || (keeper !== undefined && entry.keeper.peer !== keeper)) return true
      const folder = entry.folder?.path
      if ([entry.task.node, entry.request?.on].includes(identity.nodeId)) return true
      if (folder === undefined) continue
      const isOwn = folder === request.folder?.path && liesInFolder(dataset, request)
      const inside = isOwn ? dataset.name : locateDataset(folder, path)
      const parts = [
        inside ?? [],
        locateOutsideDataset(entry.request?.demand?.resources, { ...dataset, path }),
      ].flat()
      if (parts.length === 0) continue
      const isOpen = keeperFiles
        .handedFrom(folder)
        .filter((one) => one.taskId === id)
        .some((one) => one.endedUnixMs === undefined || (one.folder?.home?.state ?? 'home') !== 'home')
      if (isOpen) return true
      for (const below of parts) {
        const { makers } = await transfers.client.call('findResultsInFolder', { folder, tasks, below })
        if (makers.length > 0) return true
      }
    }
    return false
  }

  private readState(task: TaskId, path: string): Promise<string | undefined> {
    if (this.listed?.task !== task) this.listed = { task, states: new Map() }
    const state =
      this.listed.states.get(path) ??
      this.source.describe(path).then(
        (found) => found.state,
        () => undefined,
      )
    this.listed.states.set(path, state)
    return state
  }

  private findHandedRequest(task: TaskId | undefined): RunRequest | undefined {
    const entry = this.host
      .use(keepersFeature)
      ?.listHandOvers()
      .find((one) => one.taskId === task)
    return entry && (entry.request ?? this.findHandedRequest(entry.retryOf))
  }
}
