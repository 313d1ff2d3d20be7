/**
 * Keeps a stopping worker up until the submitter has what a command saved last, because the next attempt may run elsewhere. The result is
 * reported only afterwards, so the submitter's usual polling fetches the checkpoint.
 */

import { LIMITS, type Logger, type PeerId } from '../../../base/index.ts'
import { type Scheduler, sleep } from '../../../node/index.ts'

const POLL_MS = 100

interface LastCheckpointsInit {
  readonly scheduler: Scheduler
  readonly logger: Logger
  /** Whether the peer is another node that polls for the checkpoints of ended commands. */
  readonly canFetch: (peer: PeerId) => boolean
}

export class LastCheckpoints {
  isNodeStopping = false
  private readonly init: LastCheckpointsInit
  private readonly awaited = new Map<string, 'unasked' | 'asked'>()

  constructor(init: LastCheckpointsInit) {
    this.init = init
  }

  async untilFetched(execution: string, submitter: PeerId): Promise<void> {
    const { scheduler, logger, canFetch } = this.init
    if (!this.isNodeStopping || !canFetch(submitter)) return
    const until = scheduler.now() + LIMITS.lastCheckpointMsMax
    this.awaited.set(execution, 'unasked')
    while (this.awaited.has(execution) && canFetch(submitter) && scheduler.now() < until)
      await sleep(scheduler, POLL_MS)
    if (this.awaited.delete(execution))
      logger.warn({ peer: submitter }, 'the node stops before the last checkpoint of a task was fetched')
  }

  onAsked(execution: string): void {
    if (this.awaited.has(execution)) this.awaited.set(execution, 'asked')
  }

  /** A transfer that began while the command still ran does not count. */
  onReleased(execution: string): void {
    if (this.awaited.get(execution) === 'asked') this.awaited.delete(execution)
  }
}
