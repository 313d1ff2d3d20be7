/** One file or folder that is copied from a node to this machine. It goes on when the connection was lost. */

import { CodedError, LIMITS, type PeerId, peerId, toCodedError } from '../../../base/index.ts'
import { CHECK_MS, type Scheduler, WANTED_MS } from '../../../node/index.ts'
import type { Copied, FilesClient, Progress } from '../process/index.ts'
import { type CopyPaths, isRenewal, requireNameOf } from './copy-paths.ts'
import { askForPath, type FileLinks, isLostLink, releaseFiles } from './file-links.ts'
import type { CopyAnswer, CopyJob, PathRequest } from './messages.ts'

const RETRY_MS = 1000

export interface IncomingCopyInit extends FileLinks {
  readonly client: Pick<FilesClient, 'copy'>
  readonly scheduler: Scheduler
  readonly nameOf: (peer: PeerId) => string
  readonly disk: Pick<CopyPaths, 'placeOfCopy'>
}

export class IncomingCopy {
  /** Resolves when the copy has ended in any way. */
  readonly ended: Promise<void>
  /** How far it is. */
  state: CopyAnswer
  private readonly init: IncomingCopyInit
  private readonly job: CopyJob
  private readonly source: PeerId
  private readonly ending = new AbortController()
  private heardAt: number

  constructor(init: IncomingCopyInit, job: CopyJob) {
    this.init = init
    this.job = job
    this.source = peerId(job.from)
    this.state = { place: job.place, isWaiting: false }
    this.heardAt = init.scheduler.now()
    this.ended = this.run()
  }

  /** Ends the copy. What has arrived stays. */
  stop(reason: CodedError): void {
    this.ending.abort(reason)
  }

  private async run(): Promise<void> {
    const { scheduler, transport } = this.init
    const stopWanting = scheduler.every(CHECK_MS, () => void transport.want(this.source, WANTED_MS))
    try {
      for (;;) {
        const copied = await this.attempt()
        if (copied === undefined) continue
        const { files, bytes, ...rest } = copied
        this.state = { ...this.state, isWaiting: false, copied: { files, bytes }, ...rest }
        return
      }
    } catch (thrown) {
      const { reason } = this.ending.signal
      const { code, message, hint } = (reason instanceof CodedError ? reason : toCodedError(thrown)).toShape()
      this.state = { ...this.state, isWaiting: false, error: { code, message, hint } }
    } finally {
      stopWanting()
      releaseFiles(this.init, this.source, this.tree)
    }
  }

  private get tree(): PathRequest {
    return { kind: 'path', path: this.job.path, copy: this.job.id }
  }

  /** @returns `undefined` when the connection was lost, and another attempt follows. */
  private async attempt(): Promise<Copied | undefined> {
    const { signal } = this.ending
    const { client, scheduler, transport, nameOf } = this.init
    try {
      if (this.source !== transport.self && !transport.canReach(this.source))
        throw new CodedError('net.peer_unreachable', { peer: nameOf(this.source) })
      const { from, name = '', isFolder = false } = await askForPath(this.init, this.source, this.tree)
      const { path, to } = this.job
      requireNameOf(path, name)
      const place = this.state.place ?? (await this.place(name, isFolder))
      this.state = { ...this.state, place }
      signal.throwIfAborted()
      const source = `${this.source} ${path.replace(/^~\/|\/+$/g, '')}`
      const request = { from, to: place, source, mustRenew: isFolder && isRenewal(to, place, name) }
      return await client.copy(request, (progress) => this.hear(progress), signal)
    } catch (thrown) {
      const error = toCodedError(thrown)
      const isOver = scheduler.now() - this.heardAt > LIMITS.copySilenceMsMax
      // A copy that cannot even begin needs its user.
      const hasBegun = this.state.progress !== undefined || this.job.place !== undefined
      if (signal.aborted || isOver || !hasBegun || !isLostLink(error)) throw error
    }
    this.state = { ...this.state, isWaiting: true }
    await new Promise<void>((resolve) => {
      scheduler.after(RETRY_MS, resolve)
      signal.addEventListener('abort', () => resolve(), { once: true })
    })
    signal.throwIfAborted()
    return undefined
  }

  private place(name: string, isFolder: boolean): Promise<string> {
    const { disk, nameOf, transport } = this.init
    return disk.placeOfCopy(this.job.to, { name, isFolder }, nameOf(transport.self))
  }

  private hear(progress: Progress): void {
    this.heardAt = this.init.scheduler.now()
    this.state = { ...this.state, isWaiting: false, progress }
  }
}
