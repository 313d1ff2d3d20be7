/** A process that lends this machine's GPU to a model server on another machine. It vacates the GPU on demand, as local servers do. */

import { LIMITS, type Resources, type TaskId } from '../../../../base/index.ts'
import type { StopTimer } from '../../../../node/index.ts'
import {
  cpuMsOf,
  findSocketPid,
  isProcessBlocked,
  listLoopbackListeners,
  portHasUnreadInput,
} from '../../../../os/index.ts'
import type { ModelsContext } from '../context.ts'
import { LocalModelServer } from '../own-server.ts'

const END_CHECK_MS = 200

interface HostedHelperInit {
  readonly taskId: TaskId
  /** Returns a handle to the helper's task, or `undefined` once the task has ended. */
  readonly running: () => { end(): Promise<void> } | undefined
  readonly onEnd: () => void
}

export class LocalGpuHelper extends LocalModelServer {
  readonly kind = 'helper'
  readonly models = []
  readonly canUnload = true
  mustLeave = false
  private readonly init: HostedHelperInit
  private readonly ended = Promise.withResolvers<void>()
  private readonly stopChecks: StopTimer
  private polledAt: number
  private pid: Promise<number | undefined> | undefined
  private progress = { cpuMs: -1, at: 0 }

  constructor(context: ModelsContext, init: HostedHelperInit) {
    super(context, `helper ${init.taskId}`, init.onEnd)
    this.init = init
    this.polledAt = context.scheduler.now()
    this.stopChecks = context.scheduler.every(END_CHECK_MS, () => this.check())
  }

  override get task(): { readonly id: TaskId; readonly needs: Resources } {
    return { id: this.init.taskId, needs: {} }
  }

  override get hasModel(): boolean {
    return this.init.running() !== undefined
  }

  polled(): void {
    this.polledAt = this.context.scheduler.now()
  }

  /**
   * Whether the process that listens at `port` has long used no CPU, while it is blocked or has unread input.
   * A probe cannot tell this, because llama.cpp's helper serves one connection at a time.
   */
  async isHung(port: number): Promise<boolean> {
    this.pid ??= listLoopbackListeners().then((inodes) => findSocketPid(inodes?.get(port)))
    const pid = await this.pid
    if (pid === undefined) return false
    const hasWork = isProcessBlocked(pid) || (await portHasUnreadInput(port))
    const [cpuMs, now] = [cpuMsOf(pid), this.context.scheduler.now()]
    if (!hasWork || cpuMs !== this.progress.cpuMs) this.progress = { cpuMs, at: now }
    return now - this.progress.at > LIMITS.modelHelperStallMsMax
  }

  owns(): boolean {
    return false
  }

  async renew(): Promise<void> {
    // A helper has no list of models.
  }

  /** Sets `mustLeave`. At its next poll, the server's node finishes its open requests, then stops the server and all its helpers. */
  unload(): Promise<void> {
    this.mustLeave = true
    return this.ended.promise
  }

  close(): void {
    void this.init.running()?.end()
  }

  protected reach(): never {
    throw this.refusal('a helper answers no requests')
  }

  /** Stops the helper when polls stop. Otherwise its lease would hold the GPU for minutes after the server's machine is lost. */
  private check(): void {
    if (!this.hasModel) {
      this.stopChecks()
      this.ended.resolve()
      this.init.onEnd()
    } else if (this.context.scheduler.now() - this.polledAt > LIMITS.modelSilenceMsMax) this.close()
  }
}
