/**
 * Decides which machine acts when several have the same rule. A machine asks all machines with rules, itself included, one after the
 * other in the order of their peer ids, and gives up at the first refusal. Each grants a claim to the first machine that asks. So one
 * machine always wins, and two win only if no machine has answered both.
 */

import { z } from 'zod'
import type { Clock, PeerId } from '../../../base/index.ts'
import { type Scheduler, sleep } from '../../../node/index.ts'
import { peerRequest, type Rpc } from '../../../node/peers/index.ts'
import { SUBMITTING_ROLES } from '../../../node/roles/index.ts'
import { setBoundedEntry } from './outcome-tally.ts'
import { SHORT_HASH_CHARS } from './rule.ts'

const ANSWER_MS_MAX = 2000
const ASK_AGAIN_MS = 250
/** The time that a machine needs to reconnect to the others after being offline. */
const RECONNECT_MS = 15_000
/** Events without a unique id count as duplicates if they have the same key within this time. */
const ALIKE_MS = 60_000

export const eventDedupeClaimSchema = z.object({
  key: z.string().max(SHORT_HASH_CHARS),
  isUnique: z.boolean(),
  /** A submitter that just stopped responding, and so is not asked to grant the claim. If it is alive, it asks this machine, so only one wins. */
  silent: z.string().nullish(),
})
export type EventDedupeClaim = z.infer<typeof eventDedupeClaimSchema>

const grantSchema = z.object({ to: z.string(), atUnixMs: z.number() })
export const grantedEventClaimsSchema = z.array(z.tuple([z.string(), grantSchema]))

const CLAIM = peerRequest('reactions.claim', {
  roles: SUBMITTING_ROLES,
  input: eventDedupeClaimSchema,
  output: z.object({ isGranted: z.boolean() }),
})

interface ClaimsInit {
  readonly self: PeerId
  readonly clock: Pick<Clock, 'wall'>
  readonly scheduler: Scheduler
  readonly rpc: Pick<Rpc, 'handle' | 'request'>
  /** The other machines that have (or may have) rules, and so must grant a claim. */
  readonly rivals: (except?: EventDedupeClaim['silent']) => readonly PeerId[]
  /** Whether the peer is alive or suspect. */
  readonly mayAnswer: (peer: PeerId) => boolean
  readonly onChanged: () => void
}

export class EventClaims {
  readonly grants: Map<string, z.infer<typeof grantSchema>>
  private readonly init: ClaimsInit
  private retryUntil = Number.NEGATIVE_INFINITY

  constructor(init: ClaimsInit, saved: z.infer<typeof grantedEventClaimsSchema> = []) {
    this.init = init
    this.grants = new Map(saved)
    init.rpc.handle(CLAIM, (claim, from) => ({ isGranted: this.grant(from, claim) }))
  }

  /** Call when this machine is back online. Claims then wait for peers to reconnect, since one may already have reported an old event. */
  cameBack(): void {
    this.retryUntil = this.init.scheduler.now() + RECONNECT_MS
  }

  /** Resolves to whether every machine with rules has granted the claim to this machine. Never rejects. */
  readonly wins = async (claim: EventDedupeClaim): Promise<boolean> => {
    const { self, rivals } = this.init
    for (const peer of [self, ...rivals(claim.silent)].sort())
      if (!(peer === self ? this.grant(self, claim) : await this.ask(peer, claim))) return false
    return true
  }

  /**
   * Asks a peer to grant a claim. An unreachable peer counts as granting, because a duplicate message is better than none. Failures are
   * retried first, since connections return one at a time after a brief stall.
   */
  private async ask(peer: PeerId, claim: EventDedupeClaim): Promise<boolean> {
    const { key, isUnique } = claim
    const { rpc, scheduler, mayAnswer, rivals } = this.init
    const askUntil = scheduler.now() + RECONNECT_MS
    while (rivals().includes(peer)) {
      const answer = mayAnswer(peer)
        ? await rpc.request(peer, CLAIM, { key, isUnique }, ANSWER_MS_MAX).catch(() => undefined)
        : undefined
      if (answer !== undefined) return answer.isGranted
      const now = scheduler.now()
      if (now >= this.retryUntil && (now >= askUntil || !mayAnswer(peer))) break
      await sleep(scheduler, ASK_AGAIN_MS)
    }
    return true
  }

  private grant(to: PeerId, { key, isUnique }: EventDedupeClaim): boolean {
    const atUnixMs = this.init.clock.wall()
    const known = this.grants.get(key)
    const holds = known !== undefined && (isUnique || atUnixMs - known.atUnixMs < ALIKE_MS)
    if (holds && known.to !== to) return false
    setBoundedEntry(this.grants, key, { to, atUnixMs })
    this.init.onChanged()
    return true
  }
}
