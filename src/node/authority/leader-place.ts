/**
 * Finds out whether another voter should lead because it has lower latency to most voters (`authority/leader-place.ts`). The leader knows
 * its own round-trip times, and asks the other voters for theirs only while it is far from a majority.
 */

import { z } from 'zod'
import { findNearerVoter, isFarFromMajority, majorityRoundTripMs } from '../../authority/index.ts'
import { type BootMs, type Clock, LIMITS, type PeerId } from '../../base/index.ts'
import type { MemberView } from '../../membership/index.ts'
import { EMPTY_BODY, peerRequest } from '../peers/request.ts'
import type { Rpc } from '../peers/rpc.ts'
import { ADMIN } from '../roles/role-table.ts'

const TIMEOUT_MS = 2000
const ASK_EVERY_MS = 5000
/** How many consecutive polls must find a lower-latency voter before leadership moves, so that a brief spike changes nothing. */
const POLLS = 3

const ROUND_TRIPS = peerRequest('authority.round_trips', {
  roles: ADMIN,
  input: EMPTY_BODY,
  output: z.object({ roundTripsMs: z.array(z.number().nonnegative()).max(LIMITS.raftVotersMax) }),
})

type Member = Pick<MemberView, 'self' | 'status' | 'isFar' | 'rttLeastMs'>

export interface LeaderPlacementInit {
  readonly rpc: Pick<Rpc, 'handle' | 'request'>
  readonly clock: Clock
  /** The voters of the configuration that is in effect here, including this node if it votes. */
  readonly voters: () => readonly PeerId[]
  readonly member: (peer: PeerId) => Member | undefined
}

export class LeaderPlacement {
  private readonly init: LeaderPlacementInit
  private askedAt = Number.NEGATIVE_INFINITY as BootMs
  private found = 0
  private nearer: PeerId | undefined

  constructor(init: LeaderPlacementInit) {
    this.init = init
    init.rpc.handle(ROUND_TRIPS, () => ({ roundTripsMs: this.roundTripsMs() }))
  }

  /** Returns a lower-latency voter that should become leader, if one was found since the last call. The leader calls this frequently. */
  poll(mayLead: (peer: PeerId) => boolean): PeerId | undefined {
    const now = this.init.clock.now()
    if (now - this.askedAt >= ASK_EVERY_MS) {
      // A gap between polls means that this node was not the leader in between, so restart the count.
      if (now - this.askedAt >= 2 * ASK_EVERY_MS) this.found = 0
      this.askedAt = now
      void this.ask(mayLead)
    }
    const { nearer } = this
    this.nearer = undefined
    return nearer
  }

  private async ask(mayLead: (peer: PeerId) => boolean): Promise<void> {
    const voters = this.init.voters()
    const distanceMs = majorityRoundTripMs(this.roundTripsMs(), voters.length)
    const others = isFarFromMajority(distanceMs) ? voters.filter(mayLead) : []
    const answers = await Promise.all(others.map((peer) => this.askOne(peer)))
    const nearer = findNearerVoter(distanceMs, new Map(answers.flat()), voters.length)
    this.found = nearer === undefined ? 0 : this.found + 1
    if (this.found < POLLS) return
    this.found = 0
    this.nearer = nearer
  }

  /** Fetches one voter's round-trip times. Returns an empty list if it does not answer or is too old for the request. */
  private async askOne(peer: PeerId): Promise<readonly (readonly [PeerId, readonly number[]])[]> {
    try {
      return [[peer, (await this.init.rpc.request(peer, ROUND_TRIPS, undefined, TIMEOUT_MS)).roundTripsMs]]
    } catch {
      return []
    }
  }

  /**
   * Round-trip times to the other alive voters. Uses the recent minimum, because a machine that has just started answers slowly, which
   * would skew a mean for a minute.
   */
  private roundTripsMs(): readonly number[] {
    return this.init.voters().flatMap((peer) => {
      const { self = true, status, rttLeastMs } = this.init.member(peer) ?? {}
      return self || status !== 'alive' || rttLeastMs === undefined ? [] : [rttLeastMs]
    })
  }
}
