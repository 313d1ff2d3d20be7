/**
 * Records the executions that the guardian has started and not yet proven terminated, in one small file each. The next run
 * of the node reads them if node and guardian died at once.
 *
 * A record is written a moment after the start and removed after termination, both synchronously, and on purpose without
 * fsync. It is useful only while the processes that it names can live, which is until the machine stops. Until then the
 * page cache keeps it, whatever happens to its writer, and the boot id shows that a record is from an earlier boot. If
 * a record is lost to a full disk or damaged, the owner's mark still finds its processes.
 */

import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { z } from 'zod'
import { CodedError, decode, type ExecutionId, encode, tryOrUndefined } from '../base/index.ts'
import { bootId, type ProcessIdentity } from '../os/index.ts'
import { executionIdSchema, pidSchema, processIdentitiesSchema, startTicksSchema } from './protocol.ts'

const SUFFIX = '.execution'
/** The name of the file that records why the guardian killed the node. The node reports this at its next start. */
const NODE_KILLED = 'node-killed'

const recordSchema = z.strictObject({
  version: z.literal(1),
  executionId: executionIdSchema,
  /** The pid of the main process, which is also its process group id and session id. */
  pid: pidSchema,
  startTicks: startTicksSchema,
  /** Processes that could not be killed. They may have no process group or marker that links them to the execution. */
  remaining: processIdentitiesSchema.optional(),
  bootId: z.string(),
})

export interface StartedExecution {
  readonly executionId: ExecutionId
  readonly leader: ProcessIdentity
  readonly remaining?: readonly ProcessIdentity[] | undefined
}

export class ExecutionJournal {
  private readonly directory: string

  /** Creates the directory with access for its owner alone. @throws CodedError `store.write_failed` */
  constructor(directory: string) {
    this.directory = directory
    guarded(directory, () => mkdirSync(directory, { recursive: true, mode: 0o700 }))
  }

  /** @throws CodedError `store.write_failed` */
  add({ executionId, leader: { pid, startTicks }, remaining }: StartedExecution): void {
    const left = remaining === undefined ? {} : { remaining }
    const record = { version: 1, executionId, pid, startTicks, ...left, bootId: bootId() }
    const path = this.path(executionId)
    guarded(path, () => writeFileSync(path, encode(record), { mode: 0o600 }))
  }

  /** @throws CodedError `store.write_failed` */
  remove(executionId: ExecutionId): void {
    const path = this.path(executionId)
    guarded(path, () => rmSync(path, { force: true }))
  }

  /**
   * Returns the executions that an earlier run left during this boot of the machine. Records of another boot and
   * damaged records are removed; `onDamaged` is called for the latter.
   */
  load(onDamaged: (path: string) => void): StartedExecution[] {
    const boot = bootId()
    const left: StartedExecution[] = []
    for (const name of readdirSync(this.directory).filter((entry) => entry.endsWith(SUFFIX))) {
      const path = join(this.directory, name)
      const record = this.read(path)
      if (record === undefined) onDamaged(path)
      if (record?.bootId === boot) {
        const { executionId, pid, startTicks, remaining } = record
        left.push({ executionId, leader: { pid, startTicks }, ...(remaining && { remaining }) })
      } else guarded(path, () => rmSync(path, { force: true }))
    }
    return left
  }

  /** @throws CodedError `store.write_failed` */
  recordNodeKilled(label: string): void {
    const path = join(this.directory, NODE_KILLED)
    guarded(path, () => writeFileSync(path, label, { mode: 0o600 }))
  }

  /** Reads and deletes the label of the function call that made the guardian kill an earlier run of the node. */
  takeNodeKilled(): string | undefined {
    const path = join(this.directory, NODE_KILLED)
    if (!existsSync(path)) return undefined
    const label = readFileSync(path, 'utf8')
    guarded(path, () => rmSync(path, { force: true }))
    return label
  }

  private read(path: string): z.output<typeof recordSchema> | undefined {
    const bytes = readFileSync(path)
    return tryOrUndefined(() => decode(recordSchema, bytes, 'execution record'))
  }

  private path(executionId: ExecutionId): string {
    return join(this.directory, `${encodeURIComponent(executionId)}${SUFFIX}`)
  }
}

function guarded(path: string, write: () => void): void {
  try {
    write()
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause)
    throw new CodedError('store.write_failed', { path, reason }, { cause })
  }
}
