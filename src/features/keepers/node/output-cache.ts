/** Copies the output of ended tasks from their keepers, so that this machine can print it offline. */

import { CodedError, type Logger, type TaskId, toCodedError } from '../../../base/index.ts'
import {
  CORE_CALLS,
  type EventCallback,
  type LogEvent,
  type LogRequest,
} from '../../../node/control/index.ts'
import { COPIED_LOG_PREFIX, readTaskLog } from '../../../node/index.ts'
import type { OutputLogs } from '../../../task/index.ts'
import type { TaskLookupService } from '../../anywhere/index.ts'
import type { HandOverRecord } from './hand-over-record.ts'
import type { KeeperHandOverSender } from './hand-over-sender.ts'

interface OutputCopiesInit {
  readonly logs: OutputLogs
  readonly forwarding: TaskLookupService['forwarding']
  readonly handOvers: KeeperHandOverSender
  readonly logger: Logger
}

export class KeeperOutputCache {
  private readonly init: OutputCopiesInit
  private isCopying = false

  constructor(init: OutputCopiesInit) {
    this.init = init
  }

  /** Copies the output of ended tasks that has not been copied yet, newest first. Resumes an interrupted copy. Never rejects. */
  async catchUp(entries: readonly HandOverRecord[]): Promise<void> {
    if (this.isCopying) return
    this.isCopying = true
    try {
      for (const entry of entries.toReversed())
        if (entry.state === 'over' && entry.task.source === undefined && entry.output === undefined)
          await this.copy(entry)
    } catch (thrown) {
      this.init.logger.debug({ err: toCodedError(thrown) }, 'output could not be copied from a keeper')
    } finally {
      this.isCopying = false
    }
  }

  async read(
    id: TaskId,
    request: LogRequest,
    report: EventCallback<LogEvent>,
    signal: AbortSignal,
  ): Promise<void> {
    const log = await this.init.logs.open(COPIED_LOG_PREFIX + id)
    await readTaskLog(log, { isSettled: true, nextChange: async () => undefined }, request, report, signal)
  }

  /** Deletes the copied output of these tasks. Never rejects. */
  async remove(ids: readonly TaskId[]): Promise<void> {
    const { logs, logger } = this.init
    try {
      for (const id of ids) await logs.remove(COPIED_LOG_PREFIX + id)
    } catch (err) {
      logger.warn({ err }, 'copies of output could not be deleted')
    }
  }

  private async copy({ taskId, keeper }: HandOverRecord): Promise<void> {
    const { logs, forwarding, handOvers } = this.init
    const log = await logs.open(COPIED_LOG_PREFIX + taskId)
    const keep: EventCallback<LogEvent> = async (event) => {
      if (event.type !== 'output') return log.skip(event.bytes)
      if (await log.append(event.stream, event.chunk)) return
      // A gap would stay in the copy, although the keeper has the output. The next sync starts over.
      await this.remove([taskId])
      throw new CodedError('store.write_failed', {
        path: `the output of task ${taskId}`,
        reason: 'the disk did not accept it',
      })
    }
    const asked = [taskId, { follow: false, tail: { from: log.end } }, keep, new AbortController().signal]
    const output = await forwarding.callAt(keeper.peer, CORE_CALLS.logs, asked).then(
      () => 'copied' as const,
      (thrown: unknown) =>
        toCodedError(thrown).code.startsWith('task.') ? ('gone' as const) : Promise.reject(thrown),
    )
    await handOvers.change(taskId, (entry) => ({ ...entry, output }))
  }
}
