/**
 * Manages the disk space that a node's database shares with task output (ADR 0031). The database has priority: before more output is
 * written, and when the database finds the disk full, the oldest output is deleted until `LIMITS.diskReserveBytesMax` are free. Output
 * that still does not fit is dropped. The database waits for free space, because a node that exited instead could not start again.
 */
import { statfs } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { CodedError, LIMITS } from '../base/index.ts'

/** The free and total space of a disk, in bytes. */
export interface DiskSpace {
  readonly free: number
  readonly total: number
}

interface DiskBudgetInit {
  /** The path that identifies the disk in error messages. */
  readonly path: string
  readonly measure: () => Promise<DiskSpace>
  /** Waits between two polls of a full disk. */
  readonly pause?: () => Promise<void>
  /** Called when the database begins to wait for space. Without this callback the write fails instead. */
  readonly onFull?: ((error: CodedError) => void) | undefined
}

/**
 * Removes the oldest output of one folder.
 * @returns the number of bytes; 0 when there is no output left.
 */
type RemoveOldest = () => Promise<number>

/** The free-space reserve is at most this fraction of the disk, since a small disk holds only a small database. */
const RESERVE_PART = 1 / 4
/** The fraction of the reserve that must be free before the database retries a write. */
const RETRY_PART = 1 / 8
const POLL_MS = 1000

export class DiskBudget {
  private readonly init: DiskBudgetInit
  /** The callbacks that delete old task output, in the order in which they are tried. */
  private readonly removers: RemoveOldest[] = []
  private making: Promise<Made> | undefined
  private madeAt = Number.NEGATIVE_INFINITY
  private isClosing = false

  constructor(init: DiskBudgetInit) {
    this.init = init
  }

  /** Creates the budget for the disk that holds the folder `path`. */
  static of(path: string, onFull?: DiskBudgetInit['onFull']): DiskBudget {
    return new DiskBudget({ path, measure: () => spaceOf(path), onFull })
  }

  add(removeOldest: RemoveOldest): void {
    this.removers.push(removeOldest)
  }

  /** Deletes old task output until the disk has its free-space reserve. @returns whether that succeeded; only then may more output be written. */
  async make(): Promise<boolean> {
    return (await this.makeOnce()).isThere
  }

  /** Waits for enough free space to open the database, which writes several files. @throws CodedError `store.full` without `onFull`, or after `stopWaiting` */
  async ready(): Promise<void> {
    await this.make()
    await this.untilWritten(async () => {
      if (!(await this.hasSome())) throw new CodedError('store.full', { path: this.init.path })
    })
  }

  /** Restores the free-space reserve, which other programs may use up. Called before each database write, but checks at most once a second. */
  async keep(): Promise<void> {
    if (performance.now() - this.madeAt > POLL_MS) await this.make()
  }

  /**
   * Retries `write` while the disk is full, so `write` must be idempotent.
   * @throws CodedError `store.full` without `onFull`, or after `stopWaiting`; also every other error of `write`
   */
  async untilWritten<Value>(write: () => Promise<Value>): Promise<Value> {
    for (let isTold = false; ; ) {
      try {
        return await write()
      } catch (thrown) {
        if (!isFull(thrown)) throw thrown
        if ((await this.makeOnce()).freed > 0) continue
        const { path, onFull } = this.init
        const error = new CodedError('store.full', { path }, { cause: thrown })
        if (onFull === undefined || this.isClosing) throw error
        if (!isTold) onFull(error)
        isTold = true
        await this.someSpace()
      }
    }
  }

  /** Makes writes on a full disk fail instead of waiting. Called at shutdown. */
  stopWaiting(): void {
    this.isClosing = true
  }

  private makeOnce(): Promise<Made> {
    this.making ??= this.reclaim().finally(() => {
      this.making = undefined
    })
    return this.making
  }

  private async reclaim(): Promise<Made> {
    this.madeAt = performance.now()
    const { free, total } = await this.space()
    const reserve = reserveOf(total)
    let freed = 0
    // Removed bytes count as free at once, because some file systems report them late.
    for (const remove of this.removers)
      for (let bytes = 1; bytes > 0 && free + freed < reserve; freed += bytes) bytes = await remove()
    return { isThere: free + freed >= reserve, freed }
  }

  /** Polls until the file system reports enough free space. Quotas do not show there, so with a full quota the write is simply retried. */
  private async someSpace(): Promise<void> {
    do await (this.init.pause?.() ?? sleep(POLL_MS))
    while (!this.isClosing && !(await this.hasSome()))
  }

  private async hasSome(): Promise<boolean> {
    return isEnough(await this.space())
  }

  /** Measures the disk. If that fails, assumes unlimited space and relies on write errors to detect a full disk. */
  private async space(): Promise<DiskSpace> {
    return await this.init.measure().catch(() => ({ free: Number.POSITIVE_INFINITY, total: 0 }))
  }
}

interface Made {
  readonly isThere: boolean
  readonly freed: number
}

async function spaceOf(path: string): Promise<DiskSpace> {
  const { bavail, blocks, bsize } = await statfs(path)
  return { free: bavail * bsize, total: blocks * bsize }
}

/** Whether a database on the disk of `path` has to wait for space. */
export const isDiskFull = async (path: string): Promise<boolean> => !isEnough(await spaceOf(path))

const isEnough = ({ free, total }: DiskSpace): boolean => free >= reserveOf(total) * RETRY_PART

const reserveOf = (total: number): number => Math.min(LIMITS.diskReserveBytesMax, total * RESERVE_PART)

/** Whether the error means a full disk or quota. Matches the message text, because LevelDB has no error code for that. */
function isFull(thrown: unknown): boolean {
  if (!(thrown instanceof Error)) return false
  if (thrown instanceof CodedError && thrown.code === 'store.full') return true
  return /no space left|quota exceeded|ENOSPC|EDQUOT/i.test(thrown.message) || isFull(thrown.cause)
}
