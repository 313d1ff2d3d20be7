/**
 * Brings checkpoints of running tasks to their submitter, so that the next attempt begins where a lost one was. The
 * submitter asks for them, so after a sleep it fetches what it has missed. Only the worker of the newest attempt is
 * asked: a lost one that still writes cannot replace what its successor has made.
 */
import { decode, encode, type Logger, type PeerId, toCodedError } from '../../base/index.ts'
import type { FilesClient } from '../../files/index.ts'
import { filesOf, type TaskRecord } from '../../task/index.ts'
import type { Scheduler, StopTimer } from '../transport/ports.ts'
import { askForFiles, type FileLinks, releaseFiles } from './file-links.ts'
import { checkpointsAnswer, checkpointsRequest, METHODS } from './messages.ts'
import { resultsIdOf } from './results-id.ts'

const LOOK_EVERY_MS = 5000
const ANSWER_TIMEOUT_MS = 15_000

interface CheckpointKeeperInit extends FileLinks {
  readonly client: FilesClient
  readonly scheduler: Scheduler
  readonly logger: Logger
  readonly unfinished: () => Iterable<{ readonly task: { readonly record: TaskRecord } }>
}

export class CheckpointKeeper {
  private readonly init: CheckpointKeeperInit
  /** By task: the stamp of each checkpoint that is here. */
  private readonly kept = new Map<string, Map<string, string>>()
  private readonly busy = new Set<string>()
  private readonly stopLooking: StopTimer

  constructor(init: CheckpointKeeperInit) {
    this.init = init
    this.stopLooking = init.scheduler.every(LOOK_EVERY_MS, () => this.look())
  }

  stop(): void {
    this.stopLooking()
  }

  private look(): void {
    const running = new Set<string>()
    for (const { task } of this.init.unfinished()) {
      const { record } = task
      if (filesOf(record.work)?.checkpoint === undefined) continue
      running.add(record.taskId)
      if (record.state === 'running' && !this.busy.has(record.taskId)) void this.fetch(record)
    }
    for (const task of this.kept.keys()) if (!running.has(task)) this.kept.delete(task)
  }

  private async fetch(record: TaskRecord): Promise<void> {
    const { attempt, taskId } = record
    const { transport, logger } = this.init
    const isThere =
      attempt !== undefined && (attempt.peer === transport.self || transport.isConnected(attempt.peer))
    if (!isThere) return
    this.busy.add(taskId)
    try {
      await this.fetchNew(taskId, attempt.peer, resultsIdOf(record, attempt))
    } catch (thrown) {
      logger.info({ err: toCodedError(thrown), task: taskId }, 'a checkpoint could not be fetched yet')
    } finally {
      this.busy.delete(taskId)
    }
  }

  private async fetchNew(task: string, peer: PeerId, execution: string): Promise<void> {
    const { client, rpc } = this.init
    const body = await rpc.request(peer, METHODS.checkpoints, encode({ execution }), ANSWER_TIMEOUT_MS)
    const { settled } = decode(checkpointsAnswer, body, 'list of checkpoints')
    const kept = this.kept.get(task) ?? new Map<string, string>()
    this.kept.set(task, kept)
    for (const { name, stamp } of settled) {
      const known = `${execution} ${stamp}`
      if (kept.get(name) === known) continue
      const tree = { kind: 'checkpoint', execution, name } as const
      const from = await askForFiles(this.init, peer, tree)
      await client.keepCheckpoint({ task, name, from }).finally(() => releaseFiles(this.init, peer, tree))
      kept.set(name, known)
    }
  }
}

/** Answers the submitters of tasks that run here. @param folderOf where the execution has its checkpoints. */
export function serveCheckpoints(
  { rpc, client }: Pick<CheckpointKeeperInit, 'rpc' | 'client'>,
  folderOf: (execution: string) => string | undefined,
): void {
  rpc.handle(METHODS.checkpoints, async (_, body) => {
    const { execution } = decode(checkpointsRequest, body, 'request for checkpoints')
    const folder = folderOf(execution)
    return encode({ settled: folder === undefined ? [] : await client.settled(folder) })
  })
}
