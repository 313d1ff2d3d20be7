/**
 * Downloads results from keepers. A keeper assumes that the next snapshot includes all downloaded results, so nothing is downloaded into
 * a folder between taking a snapshot and receiving the keeper's answer.
 */

import {
  abridgeReceipt,
  combineReceipts,
  EMPTY_RECEIPT,
  includesTask,
  LIMITS,
  type PeerId,
  type Receipt,
  rangesOfTask,
  type TaskId,
  toCodedError,
} from '../../../base/index.ts'
import type { TaskDetailView, TaskView } from '../../../node/control/index.ts'
import { type Host, sleep } from '../../../node/index.ts'
import { KeyedSerialQueue } from '../../../os/index.ts'
import { buildFailedDownloadState } from '../../../task/index.ts'
import type { KeeperFiles } from '../../files/index.ts'
import {
  type HandOverRecord,
  hasNewResults,
  isAwaitingKeeperReply,
  resultsFingerprint,
  toLocalTaskView,
  withReceipt,
} from './hand-over-record.ts'
import type { KeeperHandOverSender } from './hand-over-sender.ts'

const RETRY_MS = 30_000

interface DownloadsInit extends Pick<Host, 'clock' | 'scheduler'> {
  readonly files: Pick<KeeperFiles, 'download' | 'listLost' | 'readReceipt'>
  readonly handOvers: KeeperHandOverSender
}

export class KeeperResultDownloader {
  private readonly init: DownloadsInit
  /** Serializes the work on each folder. */
  private readonly turns = new KeyedSerialQueue()
  private readonly failedAt = new Map<string, number>()

  constructor(init: DownloadsInit) {
    this.init = init
  }

  /** Queues `work` to run after all earlier work on the same folder. */
  inTurn<Result>(folder: string, work: () => Promise<Result>): Promise<Result> {
    return this.turns.run(folder, work)
  }

  /**
   * Downloads a folder's pending results before a command starts from it.
   * @returns the tasks whose keeper is unreachable, or whose results are still missing.
   */
  async catchUp(path: string, isReachable: (peer: PeerId) => boolean): Promise<readonly TaskId[]> {
    const { handOvers, scheduler } = this.init
    const open = (): readonly HandOverRecord[] =>
      handOvers.all().filter((entry) => entry.state === 'kept' && entry.folder?.path === path)
    const download = async (peer: PeerId): Promise<void> => {
      await handOvers.sync(peer)
      const entry = open().find((one) => one.keeper.peer === peer && hasNewResults(one))
      if (entry !== undefined) await this.now(entry)
    }
    const keepers = [...new Set(open().map(({ keeper }) => keeper.peer))].filter(isReachable)
    if (keepers.length > 0)
      await Promise.race([
        Promise.all(keepers.map(download)),
        sleep(scheduler, LIMITS.memberResultsAwaitedMsMax),
      ])
    return open()
      .filter((entry) => !isReachable(entry.keeper.peer) || hasNewResults(entry))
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
    const { files, handOvers, scheduler } = this.init
    const { path } = folder
    return this.inTurn(path, async () => {
      const entries = handOvers
        .all()
        .filter((entry) => entry.folder?.path === path && entry.keeper.peer === keeper.peer)
      if (entries.some(isAwaitingKeeperReply)) return false
      try {
        const makers = await files.download(keeper, { task: taskId, folder: path }, (moved) =>
          handOvers.moved.set(taskId, { way: 'home', ...moved }),
        )
        this.failedAt.delete(path)
        // A result can arrive before the keeper has reported it. The report then leads here again, and finds it in the log.
        for (const entry of entries) {
          const tasks = rangesOfTask(entry.task)
          const isMaker = [...makers].some((id) => includesTask(tasks, id))
          if (isMaker || entry.taskId === taskId || hasNewResults(entry)) await this.record(entry, isMaker)
        }
      } catch (thrown) {
        this.failedAt.set(path, scheduler.now())
        await handOvers
          .change(taskId, (now) => ({
            ...now,
            folder: {
              ...now.folder,
              path,
              home: buildFailedDownloadState(now.folder?.home, toCodedError(thrown)),
            },
          }))
          .catch(() => undefined)
      } finally {
        handOvers.moved.delete(taskId)
      }
      return true
    })
  }

  /** Brings a record up to date with the result log. An array's receipt is only extended, so that its members do not cost more and more. */
  private async record(entry: HandOverRecord, isMaker: boolean): Promise<void> {
    const { files, handOvers, clock } = this.init
    const { taskId, task, folder } = entry
    if (folder === undefined) return
    const { path, home = EMPTY_RECEIPT } = folder
    const since = task.array ? folder.revision : undefined
    const logged = await files.readReceipt({ folder: path, tasks: rangesOfTask(task), since })
    const lost = logged === null && hasNewResults(entry) ? await files.listLost(path, task) : []
    const came = logged
      ? { ...logged.receipt, beside: logged.receipt.beside.map((one) => ({ ...one, task: taskId })) }
      : { ...EMPTY_RECEIPT, beside: lost }
    const receipt = abridgeReceipt(logged && since === undefined ? came : combineReceipts([home, came]))
    const atUnixMs = isMaker || hasNewResults(entry) ? clock.wall() : folder.home?.atUnixMs
    await handOvers.change(taskId, (now) => ({
      ...now,
      folder: {
        ...folder,
        downloaded: resultsFingerprint(task),
        revision: logged?.revision ?? folder.revision,
        home: { ...receipt, state: 'home', atUnixMs },
      },
    }))
  }

  /** Like `toLocalTaskView`, with the receipts of a single member and of earlier attempts, which only the log has. */
  async toLocalView<View extends TaskView & Pick<TaskDetailView, 'earlierAttempts'>>(
    entry: HandOverRecord,
    view: View,
  ): Promise<View> {
    const folder = entry.folder?.path
    if (folder === undefined) return toLocalTaskView(entry, view)
    const read = async (only?: number): Promise<Receipt | undefined> =>
      (await this.init.files.readReceipt({ folder, tasks: rangesOfTask(view), only }))?.receipt
    const ofMember = async (there = view.folder?.home): Promise<Receipt | undefined> =>
      there && ((await read()) ?? { ...EMPTY_RECEIPT, stayed: there.stayed })
    const earlierAttempts =
      view.earlierAttempts &&
      (await Promise.all(
        view.earlierAttempts.map(async (one) => ({
          ...one,
          home: one.home && withReceipt(one.home, await read(one.attempt)),
        })),
      ))
    const receipt = view.taskId === entry.taskId ? undefined : await ofMember()
    return toLocalTaskView(entry, { ...view, ...(earlierAttempts && { earlierAttempts }) }, receipt)
  }
}
