/**
 * Downloads results from keepers. A keeper assumes that the next snapshot includes all downloaded results, so nothing is downloaded into
 * a folder between taking a snapshot and receiving the keeper's answer.
 */

import { type Clock, LIMITS, type PeerId, type TaskId, toCodedError } from '../../../base/index.ts'
import type { Scheduler } from '../../../node/index.ts'
import { sleep } from '../../../node/index.ts'
import { LATE_RESULTS_MS } from '../../../task/index.ts'
import type { KeeperFiles } from '../../files/index.ts'
import { KeyedSerialQueue } from '../../files/process/index.ts'
import {
  type HandOverRecord,
  hasNewResults,
  isAwaitingKeeperReply,
  resultsFingerprint,
  withLateResults,
} from './hand-over-record.ts'
import type { KeeperHandOverSender } from './hand-over-sender.ts'

const RETRY_MS = 30_000

interface DownloadsInit {
  readonly files: Pick<KeeperFiles, 'download' | 'listLost'>
  readonly handOvers: KeeperHandOverSender
  readonly clock: Clock
  readonly scheduler: Scheduler
}

export class KeeperResultDownloader {
  private readonly init: DownloadsInit
  /** Serializes the work on each folder. */
  private readonly turns = new KeyedSerialQueue()
  private readonly failedAt = new Map<string, number>()

  constructor(init: DownloadsInit) {
    this.init = init
  }

  /** Whether late results of the task are on their way, or were downloaded in the background. */
  arrivesLate(entry: HandOverRecord): boolean {
    const { folder, endedUnixMs } = entry.task
    if (entry.folder?.isLate === true) return true
    const hasFiles = Boolean(folder?.home?.files || folder?.checkpoint?.home?.files)
    // An array has results before its end.
    const madeUnixMs = endedUnixMs ?? folder?.home?.atUnixMs
    if (!hasFiles || !hasNewResults(entry) || madeUnixMs === undefined) return false
    return this.init.clock.wall() - madeUnixMs > LATE_RESULTS_MS
  }

  /** Call this when a command has told the user about the results in the folder. If the disk is full, the warning is repeated. @returns the tasks that were late. */
  async markSeen(path: string | undefined, only?: TaskId): Promise<readonly TaskId[]> {
    const { handOvers } = this.init
    const late = handOvers
      .all()
      .filter(
        ({ taskId, folder }) =>
          folder?.isLate === true && folder.path === path && taskId === (only ?? taskId),
      )
    for (const { taskId } of late)
      await handOvers.change(taskId, (entry) => withLateResults(entry, undefined)).catch(() => undefined)
    return late.map(({ taskId }) => taskId)
  }

  /** Queues `work` to run after all earlier work on the same folder. */
  inTurn<Result>(folder: string, work: () => Promise<Result>): Promise<Result> {
    return this.turns.run(folder, work)
  }

  /**
   * Downloads a folder's pending results before a command starts from it.
   * @returns the tasks whose keeper is unreachable, or whose results are still missing.
   */
  async catchUp(path: string, isThere: (peer: PeerId) => boolean): Promise<readonly TaskId[]> {
    const { handOvers, scheduler } = this.init
    const open = (): readonly HandOverRecord[] =>
      handOvers.all().filter((entry) => entry.state === 'kept' && entry.folder?.path === path)
    const download = async (peer: PeerId): Promise<void> => {
      await handOvers.sync(peer)
      const entry = open().find((one) => one.keeper.peer === peer && hasNewResults(one))
      if (entry !== undefined) await this.now(entry)
    }
    const keepers = [...new Set(open().map(({ keeper }) => keeper.peer))].filter(isThere)
    if (keepers.length > 0)
      await Promise.race([
        Promise.all(keepers.map(download)),
        sleep(scheduler, LIMITS.memberResultsAwaitedMsMax),
      ])
    return open()
      .filter((entry) => !isThere(entry.keeper.peer) || hasNewResults(entry))
      .map(({ taskId }) => taskId)
  }

  /** Downloads in the background, unless the folder is busy or its last download failed recently. */
  async whenFree(entry: HandOverRecord): Promise<void> {
    const path = entry.folder?.path ?? ''
    const isPaused = this.init.scheduler.now() - (this.failedAt.get(path) ?? -RETRY_MS) < RETRY_MS
    if (!this.turns.isBusy(path) && !isPaused) await this.now(entry)
  }

  /** Downloads the results, and stores any failure in the hand-over record. @returns false if an unanswered hand-over blocks downloads into the folder. */
  now({ folder, keeper, taskId }: HandOverRecord): Promise<boolean> {
    if (folder === undefined) return Promise.resolve(true)
    const { files, handOvers, clock, scheduler } = this.init
    const { path, isSnapshot = false } = folder
    return this.inTurn(path, async () => {
      const entries = handOvers
        .all()
        .filter((entry) => entry.folder?.path === path && entry.keeper.peer === keeper.peer)
      if (entries.some(isAwaitingKeeperReply)) return false
      const change = (id: TaskId, fields: Partial<HandOverRecord['folder']>): Promise<unknown> =>
        handOvers.change(id, (entry) => ({ ...entry, folder: { ...entry.folder, ...fields, path } }))
      try {
        const { home, makers } = await files.download(
          keeper,
          { task: taskId, folder: path, isSnapshot },
          (moved) => handOvers.moved.set(taskId, { way: 'home', ...moved }),
        )
        this.failedAt.delete(path)
        // Results can arrive before the keeper has reported them, so conflicts are recorded on every task that may have made them.
        const mayBeMaker = ({ task, request }: HandOverRecord): boolean =>
          !isSnapshot || task.state !== 'queued' || request?.machines !== undefined || makers.has(task.taskId)
        const isAffected = (one: HandOverRecord): boolean =>
          one.taskId === taskId ||
          hasNewResults(one) ||
          (one.state === 'kept' &&
            mayBeMaker(one) &&
            (home.beside.length + home.stayed.length > 0 ||
              (home.merged ?? home.deduplicated ?? home.recreated ?? home.stale ?? home.setAside) !==
                undefined))
        for (const entry of entries) {
          if ((entry.folder?.isSnapshot ?? false) !== isSnapshot || !isAffected(entry)) continue
          const earlier = entry.folder?.home
          // The user is told to restore a server's files from this list, so it must not name a version that a later download has superseded.
          const current = earlier?.beside.filter(
            (old) =>
              !entry.task.restartsAlways ||
              !home.beside.some((one) => one.path === old.path && one.task === old.task),
          )
          const lost = isSnapshot && hasNewResults(entry) ? await files.listLost(path, entry.task) : []
          const beside = [...lost, ...(current ?? []), ...home.beside].slice(0, LIMITS.namedPathsMax)
          const join = (
            list: 'names' | 'merged' | 'deduplicated' | 'recreated' | 'stale' | 'stayed' | 'setAside',
          ): string[] =>
            [...new Set([...(earlier?.[list] ?? []), ...(home[list] ?? [])])].slice(0, LIMITS.placedNamesMax)
          await change(entry.taskId, {
            downloaded: resultsFingerprint(entry.task),
            ...(entry.folder?.isLate !== true && this.arrivesLate(entry) && { isLate: true }),
            home: {
              ...home,
              beside,
              names: join('names'),
              merged: join('merged'),
              deduplicated: join('deduplicated'),
              recreated: join('recreated'),
              setAside: join('setAside'),
              stale: join('stale'),
              stayed: join('stayed'),
              isFolderReplaced: earlier?.isFolderReplaced ?? home.isFolderReplaced,
              atUnixMs: hasNewResults(entry) || home.files > 0 ? clock.wall() : earlier?.atUnixMs,
            },
          })
        }
      } catch (thrown) {
        this.failedAt.set(path, scheduler.now())
        const { code, message, hint } = toCodedError(thrown).toShape()
        const empty = { files: 0, bytes: 0, names: [], beside: [], stayed: [] }
        await change(taskId, {
          home: { ...empty, ...folder.home, state: 'waiting', error: { code, message, hint } },
        }).catch(() => undefined)
      } finally {
        handOvers.moved.delete(taskId)
      }
      return true
    })
  }
}
