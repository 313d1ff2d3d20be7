/** Wakes sleeping machines. Concurrent requests for the same machine, from waiting work or `populi wake`, share one attempt. */

import { CodedError, LIMITS, type NodeId, type PeerId, toCodedError } from '../../../base/index.ts'
import { formatDuration } from '../../../base/values/index.ts'
import type { NodeRecord } from '../../../membership/index.ts'
import { CancellableScheduler, sleep } from '../../../node/index.ts'
import type { MachineSleepState } from '../../../placement/index.ts'
import { toNetworkCidr } from '../core/magic-packet.ts'
import type { WakeProgressEvent } from '../spec.ts'
import type { WakeContext } from './context.ts'
import { CONFIRM_AWAKE } from './messages.ts'
import type { PacketSender } from './packet-sender.ts'
import type { WakeableTable } from './wakeable-table.ts'

/** When to send the magic packet during an attempt. It is repeated because UDP may lose it, and a machine that is shutting down ignores it. */
const PACKETS_AT_MS = [0, 5000, 20_000, 60_000]
const POLL_MS = 250
const CONFIRM_TIMEOUT_MS = 2000

interface Attempt {
  /** Resolves when the first packet has been sent. */
  readonly sent: PromiseWithResolvers<void>
  /** Resolves to the error, or to `undefined` when the machine is awake. */
  readonly ended: PromiseWithResolvers<CodedError | undefined>
  readonly by: Set<NodeId>
  sentAt?: number
}

interface Failure {
  readonly error: CodedError
  readonly at: number
  /** The `PacketSender.reach` fingerprint, set if no packet could be sent. If the fingerprint changes, a retry is allowed at once. */
  readonly reach: string | undefined
}

export class Waker {
  private readonly context: WakeContext
  private readonly wakeable: WakeableTable
  private readonly sender: PacketSender
  private readonly timers: CancellableScheduler
  private readonly startedAt: number
  /** `attempts` and `failures` have at most one entry per machine in the roster. */
  private readonly attempts = new Map<PeerId, Attempt>()
  private readonly failures = new Map<PeerId, Failure>()

  constructor(context: WakeContext, wakeable: WakeableTable, sender: PacketSender) {
    this.context = context
    this.wakeable = wakeable
    this.sender = sender
    this.timers = new CancellableScheduler(context.scheduler)
    this.startedAt = context.clock.now()
    const { membership } = context.node
    membership.watch((peer) => {
      const status = membership.member(peer)?.status
      if (status === 'alive') this.failures.delete(peer)
      else if (status === 'dead' && this.isOfferedTask(peer)) this.want(peer)
    })
  }

  of(peer: PeerId): { readonly sleep: MachineSleepState; readonly record: NodeRecord } | undefined {
    const record = this.wakeable.recordOf(peer)
    if (record === undefined || this.seemsAwake(peer)) return undefined
    const { node, registry, clock } = this.context
    const attempt = this.attempts.get(peer)
    const status = node.membership.member(peer)?.status
    if (attempt === undefined && (status === 'alive' || status === 'suspect')) return undefined
    const asleep = `${registry.nameOf(peer)} is asleep`
    if (attempt !== undefined) {
      const { sentAt } = attempt
      const notice =
        sentAt === undefined ? asleep : `${asleep}; woken ${formatDuration(clock.now() - sentAt)} ago`
      return { record, sleep: { state: 'waking', notice } }
    }
    const error = this.lastingError(peer)
    if (error === undefined) return { record, sleep: { state: 'asleep', notice: asleep } }
    return { record, sleep: { state: 'not_woken', notice: `${error.message}; ${error.hint}` } }
  }

  want(peer: PeerId): void {
    if (this.context.clock.now() - this.startedAt < LIMITS.wakeAfterStartMsMin) return
    if (this.of(peer)?.sleep.state === 'asleep') this.attemptFor(peer)
  }

  /** The attempt continues if the caller disconnects. @throws CodedError `task.no_such_node`, `wake.*` */
  async wake(typed: string, report: (notice: WakeProgressEvent) => Promise<void>): Promise<void> {
    const { registry, clock, self } = this.context
    const { peer, nodeId: node } = registry.find(typed)
    if (peer === self) return report({ type: 'awake', node })
    const attempt = this.attemptFor(peer)
    await Promise.race([attempt.sent.promise, attempt.ended.promise])
    if (attempt.by.size > 0) await report({ type: 'sent', node, by: [...attempt.by] })
    const error = await attempt.ended.promise
    if (error !== undefined) throw error
    const { sentAt } = attempt
    await report({ type: 'awake', node, tookMs: sentAt && Math.round(clock.now() - sentAt) })
  }

  /** One sentence for each machine that may be woken, and has lately failed to wake. */
  problems(): readonly string[] {
    return [...this.failures.keys()].flatMap((peer) => {
      const { state, notice = '' } = this.of(peer)?.sleep ?? {}
      return state === 'not_woken' ? [notice] : []
    })
  }

  stop(): void {
    this.timers.end()
    for (const { ended } of this.attempts.values()) ended.resolve(new CodedError('node.stopping'))
  }

  /** Whether a task offer to `peer` is pending. A task placed just as its machine fell asleep has left the queue, but still needs a wake-up. */
  private isOfferedTask(peer: PeerId): boolean {
    return this.context.node.submitter
      .unfinished()
      .some(({ task: { record } }) => record.state === 'offered' && record.attempt?.peer === peer)
  }

  private lastingError(peer: PeerId): CodedError | undefined {
    const failure = this.failures.get(peer)
    if (failure === undefined || this.context.clock.now() - failure.at >= LIMITS.wakeRetryMsMin)
      return undefined
    return failure.reach === undefined || failure.reach === this.sender.reach(peer)
      ? failure.error
      : undefined
  }

  private attemptFor(peer: PeerId): Attempt {
    const running = this.attempts.get(peer)
    if (running !== undefined) return running
    const attempt: Attempt = { sent: Promise.withResolvers(), ended: Promise.withResolvers(), by: new Set() }
    this.attempts.set(peer, attempt)
    this.failures.delete(peer)
    this.run(peer, attempt).then(
      () => this.end(peer, attempt, undefined),
      (thrown: unknown) => this.end(peer, attempt, toCodedError(thrown)),
    )
    return attempt
  }

  /** Sends magic packets until `peer` answers. The timeout counts polls, not clock time, so a suspend of this machine does not use it up. */
  private async run(peer: PeerId, attempt: Attempt): Promise<void> {
    const node = this.context.registry.nameOf(peer)
    let round = 0
    for (let waitedMs = 0; waitedMs < LIMITS.wakeWaitMsMax; waitedMs += POLL_MS) {
      if (this.seemsAwake(peer)) {
        if (await this.confirms(peer, attempt)) return
        waitedMs += CONFIRM_TIMEOUT_MS
      }
      if (waitedMs >= (PACKETS_AT_MS[round] ?? Number.POSITIVE_INFINITY))
        await this.sendRound(peer, attempt, round++)
      await sleep(this.timers, POLL_MS)
    }
    const senders = [...attempt.by].join(' and ')
    throw new CodedError('wake.no_answer', { node, senders, wait: formatDuration(LIMITS.wakeWaitMsMax) })
  }

  private async sendRound(peer: PeerId, attempt: Attempt, round: number): Promise<void> {
    const { registry, clock, events } = this.context
    const node = registry.nameOf(peer)
    const cards = this.wakeable.cardsOf(peer)
    if (cards.length === 0) throw new CodedError('wake.not_allowed', { node })
    const { by, error } = await this.sender.send(peer, round)
    for (const name of by) attempt.by.add(name)
    if (attempt.sentAt !== undefined) return
    if (by.length > 0) {
      attempt.sentAt = clock.now()
      attempt.sent.resolve()
      return events.record({ kind: 'member', type: 'member:waking', node, detail: { by: by.join(', ') } })
    }
    if (error?.code === 'wake.barred') throw error
    // Do not give up yet: a helper node that failed to answer may send the packet in the next round.
    if (error !== undefined && round < PACKETS_AT_MS.length - 1) return
    const networks = [...new Set(cards.map(({ cidr }) => toNetworkCidr(cidr)))].join(', ')
    throw new CodedError('wake.no_sender', { node, networks })
  }

  private end(peer: PeerId, attempt: Attempt, error: CodedError | undefined): void {
    const { clock, events, registry } = this.context
    this.attempts.delete(peer)
    attempt.ended.resolve(error)
    if (error === undefined) return
    const reach = attempt.sentAt === undefined ? this.sender.reach(peer) : undefined
    this.failures.set(peer, { error, at: clock.now(), reach })
    events.record({
      kind: 'member',
      type: 'member:not_woken',
      node: registry.nameOf(peer),
      reason: error.code,
    })
  }

  private seemsAwake(peer: PeerId): boolean {
    const { node } = this.context
    const member = node.membership.member(peer)
    return member?.status === 'alive' && member.record !== undefined && node.canReach(peer)
  }

  /** Asks `peer` directly whether it is awake, because membership takes several seconds to notice a suspend. */
  private async confirms(peer: PeerId, { sentAt }: Attempt): Promise<boolean> {
    const { rpc } = this.context.node
    return rpc.request(peer, CONFIRM_AWAKE, { wasPacketSent: sentAt !== undefined }, CONFIRM_TIMEOUT_MS).then(
      () => true,
      () => false,
    )
  }
}
