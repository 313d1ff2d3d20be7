/** Manages the folder copies and results stored on nodes: lists them for `populi files`, and periodically deletes this node's expired ones. */

import { type NodeId, toCodedError } from '../../../base/index.ts'
import { taskIdFromResultsId } from '../core/index.ts'
import type { FilesOpRequest, StoredFilesListing } from '../process/index.ts'
import type { StoredFilesRequest, StoredFilesView } from '../spec.ts'
import type { FilesContext } from './context.ts'
import { findRefusal, requireUsablePeer, resolvePeer } from './file-peers.ts'
import { LIST_KEPT_FILES } from './messages.ts'
import { findFolderOwner } from './worker-files.ts'

/** The first cleanup leaves the disk to the tasks that begin with the node. */
const FIRST_POLL_MS = 60_000
const POLL_EVERY_MS = 3_600_000
/** Generous, because measuring the size of a large folder is slow. */
const TIMEOUT_MS = 60_000
const ALL_COPIES = Number.MAX_SAFE_INTEGER
/** The delay between a task's end and re-measuring free space. By then its results have usually been downloaded. */
const MEASURE_AGAIN_MS = 30_000

/** Lists what tasks still need. A cleanup takes everything else for left over. */
type ListNeeds = () => Omit<FilesOpRequest<'cleanUp'>, 'copiesMin' | 'clockSpans' | 'caches'>

/** Folders that another feature keeps for tasks, and can make again. */
export interface TaskCache {
  list(): NonNullable<FilesOpRequest<'listStoredFiles'>['caches']>
  /** Skips a folder that is not its own, or that a task has taken meanwhile. */
  delete(folders: readonly string[]): Promise<void>
}

export class KeptFilesManager {
  readonly caches: TaskCache[] = []
  private readonly init: FilesContext
  /** Absent until the node knows its tasks. */
  private listNeeds: ListNeeds | undefined
  /** The free space that this node advertises in its record; `undefined` until it has been measured. */
  roomBytes: number | undefined
  /** Whether free space may increase: running tasks or unfetched results were using some at the last measurement. */
  private mayGrow = false
  private isMeasuringSoon = false

  constructor(init: FilesContext) {
    this.init = init
    const { rpc } = init
    this.advertise(init.client.spaceWhenEmpty())
    rpc.handle(LIST_KEPT_FILES, (question, from) => {
      const refusal = findRefusal(init, from, false)
      if (refusal !== undefined) throw refusal
      return this.here(question)
    })
  }

  /** Allows cleanups. Call it once the worker, the submitter and the keeper have read their tasks. */
  start(listNeeds: ListNeeds): void {
    const { scheduler } = this.init
    this.listNeeds = listNeeds
    scheduler.after(FIRST_POLL_MS, () => void this.poll())
    scheduler.every(POLL_EVERY_MS, () => void this.poll())
  }

  /** Answers the control call `kept`. */
  async ask({ on, deletes }: StoredFilesRequest): Promise<StoredFilesView> {
    const peer = resolvePeer(this.init, on)
    requireUsablePeer(this.init, peer)
    return this.init.rpc.request(peer, LIST_KEPT_FILES, { deletes }, TIMEOUT_MS)
  }

  /**
   * Deletes expired files, and at least `copiesMin` unused copies. Before `start` it deletes nothing. It cannot wait for that, because the
   * start itself asks for space when it collects results on a full disk.
   * @returns the number and size of the deleted copies.
   */
  async cleanUp(copiesMin: number): Promise<NonNullable<StoredFilesView['deleted']>> {
    const { client, events } = this.init
    const needs = this.listNeeds?.()
    if (needs === undefined) return { copies: 0, bytes: 0 }
    const done = await client.cleanUp({ ...needs, copiesMin, ...this.describeStorage() })
    for (const cache of this.caches) await cache.delete(done?.caches ?? [])
    for (const execution of done?.results ?? [])
      events.record({
        kind: 'task',
        type: 'task:files_deleted',
        detail: { taskId: taskIdFromResultsId(execution), at: 'worker' },
      })
    const { copies = 0, bytes = 0, repositories = [] } = done ?? {}
    return { copies, bytes, ...(repositories.length > 0 && { repositories }) }
  }

  /** Schedules a new measurement of free space after a task with files has ended on this node. */
  taskEnded(): void {
    if (!this.mayGrow || this.isMeasuringSoon) return
    this.isMeasuringSoon = true
    this.init.scheduler.after(MEASURE_AGAIN_MS, () => {
      this.isMeasuringSoon = false
      this.measure().catch(this.failed)
    })
  }

  private describeStorage(): FilesOpRequest<'listStoredFiles'> {
    return { clockSpans: this.init.clockHistory.spans(), caches: this.caches.flatMap((one) => one.list()) }
  }

  private advertise(bytes: number | undefined): void {
    if (bytes !== undefined) this.roomBytes = roundAdvertisedFreeBytes(bytes, this.roomBytes)
  }

  private async measure(): Promise<StoredFilesListing> {
    const kept = await this.init.client.call('listStoredFiles', this.describeStorage())
    this.mayGrow = kept.results.length > 0 || kept.copies.some(({ isTaken }) => isTaken)
    this.advertise(kept.roomBytes)
    return kept
  }

  private async poll(): Promise<void> {
    try {
      await this.cleanUp(0)
      const space = this.init.client.spaceWhenEmpty()
      if (space === undefined) await this.measure()
      else this.advertise(space)
    } catch (thrown) {
      this.failed(thrown)
    }
  }

  private readonly failed = (thrown: unknown): void =>
    this.init.logger.warn({ err: toCodedError(thrown) }, 'the kept files of tasks could not be scanned')

  private async here({ deletes }: { readonly deletes: boolean }): Promise<StoredFilesView> {
    const deleted = deletes ? await this.cleanUp(ALL_COPIES) : undefined
    const view = this.viewOf(await this.measure())
    return deleted === undefined ? view : { ...view, deleted }
  }

  private viewOf({ copies, results, roomBytes, stored, displaced }: StoredFilesListing): StoredFilesView {
    const { clock, transport, registry, nameOf } = this.init
    const peers = registry.list().map(({ peer }) => peer)
    const since = (unixMs: number): number => Math.max(0, clock.wall() - unixMs)
    return {
      node: nameOf(transport.self) as NodeId,
      copies: copies.map(({ id, name, files, bytes, usedUnixMs, isTaken, isOfServer, isCache }) => {
        const owner = findFolderOwner(id, peers)
        const of = owner && (nameOf(owner) as NodeId)
        return { name, of, files, bytes, unusedMs: since(usedUnixMs), isTaken, isOfServer, isCache }
      }),
      results: results.map(({ execution, path, files, bytes, sinceUnixMs, leftMs, isUncollected }) => ({
        taskId: taskIdFromResultsId(execution),
        path,
        files,
        bytes,
        ageMs: since(sinceUnixMs),
        leftMs,
        ...(isUncollected && { isUncollected }),
      })),
      roomBytes,
      ...(stored?.files && { stored }),
      ...(displaced?.files && { displaced }),
    }
  }
}

/**
 * Rounds the free space down to two significant digits. Each change is gossiped to the whole mesh, so a value close to
 * the previous one is not advertised.
 */
export function roundAdvertisedFreeBytes(bytes: number, before: number | undefined): number {
  const step = 10 ** Math.max(0, Math.floor(Math.log10(Math.max(1, bytes))) - 1)
  const isNear = before !== undefined && bytes >= before - step / 4 && bytes < before + 1.25 * step
  return isNear ? before : Math.floor(bytes / step) * step
}
