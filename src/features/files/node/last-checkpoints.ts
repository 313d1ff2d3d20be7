/**
 * Keeps a stopping worker up until the submitter has what a command saved last, because the next attempt may run elsewhere. The result is
 * reported only afterwards, so the submitter's usual polling fetches the checkpoint.
 */

import { LIMITS, type PeerId } from '../../../base/index.ts'
import { sleep } from '../../../node/index.ts'
import type { FilesContext } from './context.ts'

const POLL_MS = 100

export class LastCheckpoints {
  isNodeStopping = false
  private readonly init: FilesContext
  private readonly awaited = new Map<string, 'unasked' | 'asked'>()

  /** @param init its scheduler must keep running while the node stops. */
  constructor(init: FilesContext) {
    this.init = init
  }

  async untilFetched(execution: string, submitter: PeerId): Promise<void> {
    const { scheduler, logger, transport } = this.init
    const canFetch = (): boolean => submitter !== transport.self && transport.isConnected(submitter)
    if (!this.isNodeStopping || !canFetch()) return
    const until = scheduler.now() + LIMITS.lastCheckpointMsMax
    this.awaited.set(execution, 'unasked')
    while (this.awaited.has(execution) && canFetch() && scheduler.now() < until)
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
