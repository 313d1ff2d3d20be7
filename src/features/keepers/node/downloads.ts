/**
 * Downloads results from keepers. A keeper takes what was downloaded for a part of the next snapshot, so a folder gets no
 * download between a snapshot and the answer of its keeper.
 */

import { type Clock, LIMITS, type PeerId, type TaskId, toCodedError } from '../../../base/index.ts'
import type { Scheduler } from '../../../node/index.ts'
import { sleep } from '../../../node/index.ts'
import type { KeeperFiles } from '../../files/index.ts'
import { Turns } from '../../files/process/index.ts'
import type { HandOvers } from './hand-overs.ts'
import { hasNewResults, isUnanswered, type Note, resultsMark } from './note.ts'

const RETRY_MS = 30_000

interface DownloadsInit {
  readonly files: Pick<KeeperFiles, 'download'>
  readonly handOvers: HandOvers
  readonly clock: Clock
  readonly scheduler: Scheduler
}

export class Downloads {
  private readonly init: DownloadsInit
  /** By folder. */
  private readonly turns = new Turns()
  private readonly failedAt = new Map<string, number>()

  constructor(init: DownloadsInit) {
    this.init = init
  }

  /** Runs after the earlier work on this folder. */
  inTurn<Result>(folder: string, work: () => Promise<Result>): Promise<Result> {
    return this.turns.run(folder, work)
  }

  /** Gets what keepers have for a folder, before a command begins from it. @returns the tasks whose keeper is out of reach. */
  async catchUp(path: string, isThere: (peer: PeerId) => boolean): Promise<readonly TaskId[]> {
    const { handOvers, scheduler } = this.init
    const open = (): readonly Note[] =>
      handOvers.all().filter((note) => note.state === 'kept' && note.folder?.path === path)
    const download = async (peer: PeerId): Promise<void> => {
      await handOvers.sync(peer)
      const note = open().find((one) => one.keeper.peer === peer && hasNewResults(one))
      if (note !== undefined) await this.now(note)
    }
    const keepers = [...new Set(open().map(({ keeper }) => keeper.peer))].filter(isThere)
    if (keepers.length > 0)
      await Promise.race([
        Promise.all(keepers.map(download)),
        sleep(scheduler, LIMITS.memberResultsAwaitedMsMax),
      ])
    return open()
      .filter((note) => !isThere(note.keeper.peer) || hasNewResults(note))
      .map(({ taskId }) => taskId)
  }

  /** For a download that nobody waits for. */
  async whenFree(note: Note): Promise<void> {
    const path = note.folder?.path ?? ''
    const isPaused = this.init.scheduler.now() - (this.failedAt.get(path) ?? -RETRY_MS) < RETRY_MS
    if (!this.turns.isBusy(path) && !isPaused) await this.now(note)
  }

  /** A failure is in the notes. @returns false when a hand-over keeps the folder from getting a download. */
  now({ folder, keeper, taskId }: Note): Promise<boolean> {
    if (folder === undefined) return Promise.resolve(true)
    const { files, handOvers, clock, scheduler } = this.init
    const { path, isSnapshot = false } = folder
    return this.inTurn(path, async () => {
      const notes = handOvers
        .all()
        .filter((note) => note.folder?.path === path && note.keeper.peer === keeper.peer)
      if (notes.some(isUnanswered)) return false
      const change = (id: Note['taskId'], fields: Partial<Note['folder']>): Promise<unknown> =>
        handOvers.change(id, (note) => ({ ...note, folder: { ...note.folder, ...fields, path } }))
      try {
        const home = await files.download(keeper, { task: taskId, folder: path, isSnapshot }, (moved) =>
          handOvers.moved.set(taskId, { way: 'home', ...moved }),
        )
        this.failedAt.delete(path)
        // Results can arrive before the keeper has reported them, so every unfinished task learns of the conflicts.
        const isTold = (one: Note): boolean =>
          one.taskId === taskId ||
          hasNewResults(one) ||
          (one.state === 'kept' && (home.beside.length > 0 || home.merged !== undefined))
        for (const note of notes.filter(
          (one) => (one.folder?.isSnapshot ?? false) === isSnapshot && isTold(one),
        )) {
          const beside = [...(note.folder?.home?.beside ?? []), ...home.beside].slice(0, LIMITS.namedPathsMax)
          await change(note.taskId, {
            downloaded: resultsMark(note.task),
            home: {
              ...home,
              beside,
              merged: [...new Set([...(note.folder?.home?.merged ?? []), ...(home.merged ?? [])])].slice(
                0,
                LIMITS.placedNamesMax,
              ),
              atUnixMs: clock.wall(),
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
