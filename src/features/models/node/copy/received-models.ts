/**
 * The target's side of model copies. A model is received once, however many commands follow its progress. The copy is cancelled when the
 * last command ends, but not when the commands merely stop polling: the link from source to target may still work.
 */

import {
  CodedError,
  checkLimit,
  LIMITS,
  type NodeId,
  type PeerId,
  parsePeerId,
} from '../../../../base/index.ts'
import {
  ACCESS_CHECK_MS,
  findAdminOrderAccessError,
  findInboundAccessError,
  type StopTimer,
  sleep,
} from '../../../../node/index.ts'
import { normalizeModelName } from '../../http/index.ts'
import type { CopyContext } from './context.ts'
import { IncomingModel } from './incoming-model.ts'
import { END_RECEIVE, LIST_COPIES, RECEIVE_MODEL, type ReceiveRequest } from './messages.ts'

/** A poll waits this long for the copy to end before it returns the progress. */
const LONG_POLL_MS = 250
/** A command that has not polled for this long no longer prevents others from cancelling or replacing the copy. */
const FOLLOWING_MS = 3000

interface Follower {
  readonly copy: IncomingModel
  readonly peer: PeerId
  askedAt: number
}

export class ModelCopyReceiver {
  private readonly context: CopyContext
  private readonly followers = new Map<string, Follower>()
  private stopChecks: StopTimer | undefined

  constructor(context: CopyContext) {
    this.context = context
    const { rpc, scheduler, transport } = context
    rpc.handle(RECEIVE_MODEL, async (request, peer) => {
      const follower = this.followers.get(keyOf(peer, request.id)) ?? this.follow(request, peer)
      follower.askedAt = scheduler.now()
      await Promise.race([follower.copy.ended, sleep(scheduler, LONG_POLL_MS)])
      return follower.copy.state
    })
    rpc.handle(END_RECEIVE, ({ id }, peer) => {
      const copy = this.followers.get(keyOf(peer, id))?.copy
      this.followers.delete(keyOf(peer, id))
      if (copy !== undefined && !this.isFollowed(copy)) copy.stop(cancelled())
      return {}
    })
    rpc.handle(LIST_COPIES, ({ cancel }, peer) => {
      const found = this.running.filter(
        ({ request }) =>
          cancel === undefined || normalizeModelName(request.model) === normalizeModelName(cancel),
      )
      for (const copy of found) {
        const refusal = this.refusal(peer, copy.request, true)
        if (refusal !== undefined) throw refusal
        if (cancel !== undefined)
          copy.stop(
            new CodedError('models.copy_cancelled', { model: copy.request.model, by: context.nameOf(peer) }),
          )
      }
      const copies = found.map(({ request: { model, from }, state: { blobs, isWaiting } }) => ({
        model,
        from,
        isWaiting,
        bytes: blobs.reduce((sum, { bytes }) => sum + bytes, 0),
        bytesTotal: blobs.reduce((sum, { bytesTotal }) => sum + bytesTotal, 0),
      }))
      return { copies }
    })
    transport.onPeer(({ type, peer }) => {
      if (type === 'disconnected') for (const copy of this.running) copy.disconnected(peer)
    })
  }

  stop(): void {
    this.stopChecks?.()
    for (const copy of this.running) copy.stop(new CodedError('node.stopping'))
  }

  private get running(): readonly IncomingModel[] {
    return [...new Set([...this.followers.values()].map(({ copy }) => copy))].filter(
      ({ isActive }) => isActive,
    )
  }

  private isFollowed(copy: IncomingModel): boolean {
    const now = this.context.scheduler.now()
    return [...this.followers.values()].some((one) => one.copy === copy && now - one.askedAt < FOLLOWING_MS)
  }

  private follow(request: ReceiveRequest, peer: PeerId): Follower {
    const { scheduler } = this.context
    const refusal = this.refusal(peer, request, false)
    if (refusal !== undefined) throw refusal
    checkLimit(
      'the number of commands that copy models to one machine',
      this.followers.size + 1,
      LIMITS.copiesMax,
    )
    const follower = {
      copy: this.joined(request) ?? this.begin(request, peer),
      peer,
      askedAt: scheduler.now(),
    }
    this.followers.set(keyOf(peer, request.id), follower)
    this.stopChecks ??= scheduler.every(ACCESS_CHECK_MS, () => this.check())
    return follower
  }

  /** Finds a running copy of the same model to share. @throws CodedError `models.copy_running` if a conflicting copy is still being polled. */
  private joined({ model, from, replaces }: ReceiveRequest): IncomingModel | undefined {
    const { self, nameOf } = this.context
    const copy = this.running.find(
      ({ request }) => normalizeModelName(request.model) === normalizeModelName(model),
    )
    if (copy === undefined) return undefined
    if (copy.request.from === from && copy.request.replaces === replaces) return copy
    if (this.isFollowed(copy))
      throw new CodedError('models.copy_running', {
        node: self,
        model,
        source: nameOf(parsePeerId(copy.request.from)),
      })
    copy.stop(cancelled())
    return undefined
  }

  private begin(request: ReceiveRequest, peer: PeerId): IncomingModel {
    const { events, nameOf, transport } = this.context
    checkLimit(
      'the number of models that one machine receives at a time',
      this.running.length + 1,
      LIMITS.modelCopiesMax,
    )
    const copy = new IncomingModel(this.context, request)
    void copy.ended.then(() => {
      if (copy.state.copied?.isUnchanged !== false) return
      this.context.onReceived()
      if (peer === transport.self) return
      const node = nameOf(peer) as NodeId
      events.record({ kind: 'link', type: 'link:files_written', node, detail: { path: request.model } })
    })
    return copy
  }

  private check(): void {
    const now = this.context.scheduler.now()
    for (const [key, { copy, peer, askedAt }] of this.followers) {
      const refusal = this.refusal(peer, copy.request, true)
      // Stop the copy but keep the polling command's entry, so that its next poll returns the reason.
      if (refusal !== undefined) copy.stop(refusal)
      if (copy.isOver && now - askedAt > LIMITS.copySilenceMsMax) this.followers.delete(key)
    }
    if (this.followers.size > 0) return
    this.stopChecks?.()
    this.stopChecks = undefined
  }

  private refusal(peer: PeerId, { from }: ReceiveRequest, isOpen: boolean): CodedError | undefined {
    const { context } = this
    const user = context.transport.self
    return (
      (peer === user ? undefined : findInboundAccessError(context, 'files', peer, isOpen)) ??
      findAdminOrderAccessError(context, 'files', { user, owner: parsePeerId(from) }, isOpen)
    )
  }
}

const cancelled = (): CodedError => new CodedError('operation.cancelled', { what: 'the copy' })
const keyOf = (peer: PeerId, id: string): string => `${peer} ${id}`
