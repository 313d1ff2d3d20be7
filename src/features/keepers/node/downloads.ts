/**
 * Downloads results from keepers. A keeper takes a file that a snapshot lacks for deleted, so a folder gets no download between
 * a snapshot and the answer of its keeper.
 */

import { type Clock, LIMITS, toCodedError } from '../../../base/index.ts'
import type { Scheduler } from '../../../node/index.ts'
import type { KeeperFiles } from '../../files/index.ts'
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
  private readonly turns = new Map<string, Promise<unknown>>()
  private readonly failedAt = new Map<string, number>()

  constructor(init: DownloadsInit) {
    this.init = init
  }

  /** Runs after the earlier work on this folder. */
  inTurn<Result>(folder: string, work: () => Promise<Result>): Promise<Result> {
    const done = (this.turns.get(folder) ?? Promise.resolve()).then(work)
    const last: Promise<unknown> = done
      .catch(() => undefined)
      .then(() => this.turns.get(folder) === last && this.turns.delete(folder))
    this.turns.set(folder, last)
    return done
  }

  /** For a download that nobody waits for. */
  async whenFree(note: Note): Promise<void> {
    const path = note.folder?.path ?? ''
    const isPaused = this.init.scheduler.now() - (this.failedAt.get(path) ?? -RETRY_MS) < RETRY_MS
    if (!this.turns.has(path) && !isPaused) await this.now(note)
  }

  /** A failure is in the notes. @returns false when a hand-over keeps the folder from getting a download. */
  now({ folder, keeper, taskId }: Note): Promise<boolean> {
    if (folder === undefined) return Promise.resolve(true)
    const { files, handOvers, clock, scheduler } = this.init
    const { path } = folder
    return this.inTurn(path, async () => {
      const notes = handOvers
        .all()
        .filter((note) => note.folder?.path === path && note.keeper.peer === keeper.peer)
      if (notes.some(isUnanswered)) return false
      const change = (id: Note['taskId'], fields: Partial<Note['folder']>): Promise<unknown> =>
        handOvers.change(id, (note) => ({ ...note, folder: { ...note.folder, ...fields, path } }))
      try {
        const home = await files.download(keeper, { task: taskId, folder: path }, (moved) =>
          handOvers.moved.set(taskId, { way: 'home', ...moved }),
        )
        this.failedAt.delete(path)
        // Results can arrive before the keeper has reported them, so every unfinished task learns of the conflicts.
        const isTold = (one: Note): boolean =>
          one.taskId === taskId || hasNewResults(one) || (one.state === 'kept' && home.beside.length > 0)
        for (const note of notes.filter(isTold)) {
          const beside = [...(note.folder?.home?.beside ?? []), ...home.beside].slice(0, LIMITS.namedPathsMax)
          await change(note.taskId, {
            downloaded: resultsMark(note.task),
            home: { ...home, beside, atUnixMs: clock.wall() },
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
