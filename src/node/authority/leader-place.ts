/**
 * Finds out whether another voter should lead (`authority/leader-place.ts`). The leader knows its own paths, and asks the other voters
 * for theirs only while it lacks one or is far from a majority.
 */

import { z } from 'zod'
import { findBetterLeader, mayHaveBetterLeader, type VoterPaths } from '../../authority/index.ts'
import { type BootMs, type Clock, LIMITS, type PeerId } from '../../base/index.ts'
import type { MemberView } from '../../membership/index.ts'
import { EMPTY_BODY, peerRequest } from '../peers/request.ts'
import type { Rpc } from '../peers/rpc.ts'
import { ADMIN } from '../roles/role-table.ts'
import type { Transport } from '../transport/ports.ts'

const TIMEOUT_MS = 2000
const ASK_EVERY_MS = 5000
/** How many consecutive polls must find a better voter before leadership moves, so that a brief spike changes nothing. */
const POLLS = 3

const ROUND_TRIPS = peerRequest('authority.round_trips', {
  roles: ADMIN,
  input: EMPTY_BODY,
  output: z.object({
    roundTripsMs: z.array(z.number().nonnegative()).max(LIMITS.raftVotersMax),
    reach: z.object({ direct: z.int().nonnegative(), missed: z.int().nonnegative() }),
  }),
})

export interface LeaderPlacementInit {
  readonly rpc: Pick<Rpc, 'handle' | 'request'>
  readonly clock: Clock
  /** The voters of the configuration that is in effect here, including this node if it votes. */
  readonly voters: () => readonly PeerId[]
  readonly transport: Pick<Transport, 'isConnected' | 'canReach' | 'linkOf'>
  readonly membership: () => {
    member(peer: PeerId): MemberView | undefined
    members(): readonly MemberView[]
  }
}

export class LeaderPlacement {
  private readonly init: LeaderPlacementInit
  private askedAt = Number.NEGATIVE_INFINITY as BootMs
  private found = 0
  private better: PeerId | undefined

  constructor(init: LeaderPlacementInit) {
    this.init = init
    init.rpc.handle(ROUND_TRIPS, () => this.readPaths())
  }

  /** Returns a voter that should become leader, if one was found since the last call. The leader calls this frequently. */
  poll(mayLead: (peer: PeerId) => boolean): PeerId | undefined {
    const now = this.init.clock.now()
    if (now - this.askedAt >= ASK_EVERY_MS) {
      // A gap between polls means that this node was not the leader in between, so restart the count.
      if (now - this.askedAt >= 2 * ASK_EVERY_MS) this.found = 0
      this.askedAt = now
      void this.ask(mayLead)
    }
    const { better } = this
    this.better = undefined
    return better
  }

  private async ask(mayLead: (peer: PeerId) => boolean): Promise<void> {
    const voters = this.init.voters()
    const own = this.readPaths()
    const others = mayHaveBetterLeader(own, voters.length) ? voters.filter(mayLead) : []
    const answers = await Promise.all(others.map((peer) => this.askOne(peer)))
    const better = findBetterLeader(own, new Map(answers.flat()), voters.length)
    this.found = better === undefined ? 0 : this.found + 1
    if (this.found < POLLS) return
    this.found = 0
    this.better = better
  }

  /** Returns an empty list if the voter does not answer. */
  private async askOne(peer: PeerId): Promise<readonly (readonly [PeerId, VoterPaths])[]> {
    try {
      return [[peer, await this.init.rpc.request(peer, ROUND_TRIPS, undefined, TIMEOUT_MS)]]
    } catch {
      return []
    }
  }

  /** Round trips are the recent minimum, because a machine that has just started answers slowly, which would skew a mean for a minute. */
  private readPaths(): VoterPaths {
    const { transport, membership } = this.init
    const voters = this.init.voters()
    const alive = membership()
      .members()
      .filter(({ self, status }) => !self && status === 'alive')
    const isRelayed = (peer: PeerId): boolean => transport.linkOf(peer)?.path === 'relayed'
    const direct = alive.filter(({ peer }) => transport.isConnected(peer) && !isRelayed(peer))
    const missed = alive.filter(({ peer }) => isRelayed(peer) || !transport.canReach(peer))
    return {
      roundTripsMs: direct.flatMap(({ peer, rttLeastMs }) =>
        voters.includes(peer) ? (rttLeastMs ?? []) : [],
      ),
      reach: { direct: direct.length, missed: missed.length },
    }
  }
}
