/**
 * Manages the disk space that a node's database shares with task output (ADR 0031). Output leaves `LIMITS.diskReserveBytesMax` free for
 * the database. Long logs lose their oldest part for that, but only if it frees enough. New output that does not fit is dropped. The
 * database waits for free space, because a node that exited instead could not start again.
 */
import { type StatsFs, statfsSync } from 'node:fs'
import { statfs } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { CodedError, LIMITS, tryOrUndefined } from '../base/index.ts'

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

/** The output in one folder that a full disk may cost. */
interface SpareOutput {
  readonly spareBytes: number
  /** Deletes the oldest segment of it. @returns the number of bytes; 0 when none is left. */
  freeSpare(): Promise<number>
}

/** The free-space reserve is at most this fraction of the disk, since a small disk holds only a small database. */
const RESERVE_PART = 1 / 4
/** The fraction of the reserve that must be free before the database retries a write. */
const RETRY_PART = 1 / 8
/** The fraction of the reserve that new output may still take, so that a command's last lines can say why it failed. */
const OVERDRAFT_PART = 1 / 8
const POLL_MS = 1000

export class DiskBudget {
  private readonly init: DiskBudgetInit
  /** In the order in which they give way. */
  private readonly outputs: SpareOutput[] = []
  private making: Promise<Made> | undefined
  /** The output that was admitted since the reserve was last free. */
  private overdraftBytes = 0
  private isWaiting = false
  private madeAt = Number.NEGATIVE_INFINITY
  private isClosing = false

  constructor(init: DiskBudgetInit) {
    this.init = init
  }

  /** Creates the budget for the disk that holds the folder `path`. */
  static of(path: string, onFull?: DiskBudgetInit['onFull']): DiskBudget {
    return new DiskBudget({ path, measure: () => spaceOf(path), onFull })
  }

  add(output: SpareOutput): void {
    this.outputs.push(output)
  }

  /** Whether the disk lacks its reserve or has no inode left, or the database waits, as it does for a quota. */
  isFull(): boolean {
    const disk = tryOrUndefined(() => statfsSync(this.init.path))
    if (disk === undefined) return this.isWaiting
    const { free, total } = toDiskSpace(disk)
    return this.isWaiting || free < reserveOf(total) || (disk.files > 0 && disk.ffree === 0)
  }

  /** Restores the reserve if possible. @returns whether `bytes` of new output may be written. */
  async admit(bytes: number): Promise<boolean> {
    const { hasReserve, reserve } = await this.makeOnce()
    if (hasReserve) return true
    if (this.overdraftBytes + bytes > reserve * OVERDRAFT_PART) return false
    this.overdraftBytes += bytes
    return true
  }

  /** Waits for enough free space to open the database, which writes several files. @throws CodedError `store.full` without `onFull`, or after `stopWaiting` */
  async ready(): Promise<void> {
    await this.untilWritten(async () => {
      if (!(await this.hasSome())) throw new CodedError('store.full', { path: this.init.path })
    })
  }

  /** Restores the free-space reserve, which other programs may use up. Called before each database write, but checks at most once a second. */
  async keep(): Promise<void> {
    if (performance.now() - this.madeAt > POLL_MS) await this.makeOnce()
  }

  /**
   * Retries `write` while the disk is full, so `write` must be idempotent.
   * @throws CodedError `store.full` without `onFull`, or after `stopWaiting`; also every other error of `write`
   */
  async untilWritten<Value>(write: () => Promise<Value>): Promise<Value> {
    for (let isTold = false; ;) {
      try {
        return await write()
      } catch (thrown) {
        if (!isFullError(thrown)) throw thrown
        if ((await this.reclaim(RETRY_PART)).freed > 0) continue
        const { path, onFull } = this.init
        const error = new CodedError('store.full', { path }, { cause: thrown })
        if (onFull === undefined || this.isClosing) throw error
        if (!isTold) onFull(error)
        isTold = true
        this.isWaiting = true
        await this.someSpace()
      } finally {
        this.isWaiting = false
      }
    }
  }

  /** Makes writes on a full disk fail instead of waiting. Called at shutdown. */
  stopWaiting(): void {
    this.isClosing = true
  }

  private makeOnce(): Promise<Made> {
    this.making ??= this.reclaim(1).finally(() => {
      this.making = undefined
    })
    return this.making
  }

  /** Deletes spare output until the reserve is free. Deletes nothing if less than `partMin` of the reserve would be free even then. */
  private async reclaim(partMin: number): Promise<Made> {
    this.madeAt = performance.now()
    const { free, total } = await this.space()
    const reserve = reserveOf(total)
    let freed = 0
    if (free >= reserve) this.overdraftBytes = 0
    else if (this.outputs.reduce((sum, { spareBytes }) => sum + spareBytes, free) >= reserve * partMin)
      // Removed bytes count as free at once, because some file systems report them late.
      for (const output of this.outputs)
        for (let bytes = 1; bytes > 0 && free + freed < reserve; freed += bytes)
          bytes = await output.freeSpare()
    return { hasReserve: free + freed >= reserve, freed, reserve }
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
  readonly hasReserve: boolean
  readonly freed: number
  readonly reserve: number
}

const toDiskSpace = ({ bavail, blocks, bsize }: StatsFs): DiskSpace => ({
  free: bavail * bsize,
  total: blocks * bsize,
})

const spaceOf = async (path: string): Promise<DiskSpace> => toDiskSpace(await statfs(path))

/** Whether a database on the disk of `path` has to wait for space. */
export const isDiskFull = async (path: string): Promise<boolean> => !isEnough(await spaceOf(path))

const isEnough = ({ free, total }: DiskSpace): boolean => free >= reserveOf(total) * RETRY_PART

const reserveOf = (total: number): number => Math.min(LIMITS.diskReserveBytesMax, total * RESERVE_PART)

/** Whether the error means a full disk or quota. Matches the message text, because LevelDB has no error code for that. */
function isFullError(thrown: unknown): boolean {
  if (!(thrown instanceof Error)) return false
  if (thrown instanceof CodedError && thrown.code === 'store.full') return true
  return /no space left|quota exceeded|ENOSPC|EDQUOT/i.test(thrown.message) || isFullError(thrown.cause)
}
