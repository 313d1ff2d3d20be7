/** Suspends this machine when the mesh has woken it and it is idle. Polls only between such a wake-up and the suspend. */

import { LIMITS } from '../../../base/index.ts'
import type { NodeEvent } from '../../../node/control/index.ts'
import type { StopTimer } from '../../../node/index.ts'
import { listNodeRecordGpus } from '../../../node/index.ts'
import { IdleTimer } from '../core/idle-timer.ts'
import type { WakeContext } from './context.ts'
import { CONFIRM_AWAKE } from './messages.ts'

export class IdleSuspender {
  /** The error message from the last failed idle check or suspend attempt. */
  problem: string | undefined
  private readonly context: WakeContext
  private readonly idleMs: () => number
  private readonly timer = new IdleTimer()
  /** The number of active model requests and forwarded ports. */
  private uses = 0
  private isPolling = false
  private stopTimer: StopTimer | undefined

  /** @param idleMs returns the idle time after which to suspend; 0 means never. */
  constructor(context: WakeContext, idleMs: () => number) {
    const { node, clock, events } = context
    this.context = context
    this.idleMs = idleMs
    events.listen((event) => this.heard(event))
    node.rpc.handle(CONFIRM_AWAKE, ({ wasPacketSent }) => {
      // Forces the check for a recent suspend, because the request may arrive before the node has noticed its own resume.
      node.absences.recentMs()
      if (wasPacketSent) this.timer.packetReported(clock.now())
      if (!this.isPolling) this.pollLater()
      return {}
    })
  }

  /** Keeps the machine from counting as idle until `request` settles. Rejects if `request` rejects. */
  async during(request: Promise<void>): Promise<void> {
    this.countUse(1)
    await request.finally(() => this.countUse(-1))
  }

  stop(): void {
    this.timer.suspended()
    this.stopTimer?.()
  }

  private heard({ kind, type }: NodeEvent): void {
    if (type === 'node:slept') this.timer.resumed(this.context.clock.now())
    else if (type === 'link:forward_opened' || type === 'link:forward_served') this.countUse(1)
    else if (type === 'link:forward_closed') this.countUse(-1)
    // Task and file events reset the idle timer. Schedule events do not, because the leader also records them for runs on other machines.
    else if ((kind === 'task' && !type.startsWith('task:schedule_')) || type.startsWith('link:files_'))
      this.countUse(0)
  }

  private countUse(change: number): void {
    this.uses = Math.max(0, this.uses + change)
    this.timer.used(this.context.clock.now())
  }

  private pollLater(): void {
    this.isPolling = this.timer.isWokenByMesh
    if (!this.isPolling) this.problem = undefined
    else
      this.stopTimer = this.context.scheduler.after(LIMITS.idlePollMsMax, () => {
        void this.poll()
          .catch((error: Error) => this.failed(error.message))
          .then(() => this.pollLater())
      })
  }

  private async poll(): Promise<void> {
    const { clock, system, events, registry, self, node } = this.context
    if (this.idleMs() === 0) this.problem = undefined
    if (this.idleMs() === 0 || this.hasWork() || (await system.isAnyoneLoggedIn())) return this.countUse(0)
    // Forces the check for a recent suspend, so that time spent asleep does not count as idle time.
    node.absences.recentMs()
    const ms = this.idleMs()
    if (!this.timer.isDue(clock.now(), ms)) return
    events.record({ kind: 'node', type: 'node:suspending', node: registry.nameOf(self), detail: { ms } })
    await system.suspend()
    this.timer.suspended()
  }

  /** After a failure the machine stays awake, and retries after another full idle period. */
  private failed(reason: string): void {
    if (reason !== this.problem)
      this.context.logger.warn({ reason }, 'this machine cannot suspend when it is idle')
    this.problem = reason
    this.countUse(0)
  }

  private hasWork(): boolean {
    const { node, self } = this.context
    const gpus = listNodeRecordGpus(node.membership.member(self)?.record ?? {})
    const isGpuUsed = gpus.some((gpu) => gpu.reason === 'gpu_foreign_use' && gpu.isHolderSmall !== true)
    return this.uses > 0 || node.worker.running > 0 || node.submitter.unfinishedCount > 0 || isGpuUsed
  }
}
