/**
 * Finds out whether another voter should lead because most voters are nearer to it (`authority/leader-place.ts`). A
 * leader knows its own round trips. It asks the others for theirs, and only while it is itself far from a majority.
 */

import { z } from 'zod'
import { isFarOff, majorityDistanceMs, nearerVoter } from '../../authority/index.ts'
import { type BootMs, type Clock, LIMITS, type PeerId } from '../../base/index.ts'
import type { MemberView } from '../../membership/index.ts'
import { EMPTY, peerRequest } from '../peers/request.ts'
import type { Rpc } from '../peers/rpc.ts'
import { ADMIN } from '../roles/role-table.ts'

const TIMEOUT_MS = 2000
const ASK_EVERY_MS = 5000
/** Number of successive polls that must find a nearer voter, so that a briefly slow path moves no leader. */
const POLLS = 3

const ROUND_TRIPS = peerRequest('authority.round_trips', {
  roles: ADMIN,
  input: EMPTY,
  output: z.object({ roundTripsMs: z.array(z.number().nonnegative()).max(LIMITS.raftVotersMax) }),
})

type Member = Pick<MemberView, 'self' | 'status' | 'isFar' | 'rttLeastMs'>

export interface LeaderPlaceInit {
  readonly rpc: Pick<Rpc, 'handle' | 'request'>
  readonly clock: Clock
  /** The voters of the configuration that is in effect here, including this node if it votes. */
  readonly voters: () => readonly PeerId[]
  readonly member: (peer: PeerId) => Member | undefined
}

export class LeaderPlace {
  private readonly init: LeaderPlaceInit
  private askedAt = Number.NEGATIVE_INFINITY as BootMs
  private found = 0
  private nearer: PeerId | undefined

  constructor(init: LeaderPlaceInit) {
    this.init = init
    init.rpc.handle(ROUND_TRIPS, () => ({ roundTripsMs: this.roundTripsMs() }))
  }

  /**
   * The voter that should lead instead of this node, among those that may. Called often while this node leads; each
   * result is returned once.
   */
  poll(mayLead: (peer: PeerId) => boolean): PeerId | undefined {
    const now = this.init.clock.now()
    if (now - this.askedAt >= ASK_EVERY_MS) {
      // This node has not led in between.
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
    const distanceMs = majorityDistanceMs(this.roundTripsMs(), voters.length)
    const others = isFarOff(distanceMs) ? voters.filter(mayLead) : []
    const answers = await Promise.all(others.map((peer) => this.askOne(peer)))
    const nearer = nearerVoter(distanceMs, new Map(answers.flat()), voters.length)
    this.found = nearer === undefined ? 0 : this.found + 1
    if (this.found < POLLS) return
    this.found = 0
    this.nearer = nearer
  }

  /** Empty for a voter that does not answer, or whose version does not know the question. */
  private async askOne(peer: PeerId): Promise<readonly (readonly [PeerId, readonly number[]])[]> {
    try {
      return [[peer, (await this.init.rpc.request(peer, ROUND_TRIPS, undefined, TIMEOUT_MS)).roundTripsMs]]
    } catch {
      return []
    }
  }

  /**
   * The round trips from this node to the other voters that answer it. The shortest recent one counts: a machine that has
   * just started answers late, and a mean would remember that for a minute.
   */
  private roundTripsMs(): readonly number[] {
    return this.init.voters().flatMap((peer) => {
      const { self = true, status, rttLeastMs } = this.init.member(peer) ?? {}
      return self || status !== 'alive' || rttLeastMs === undefined ? [] : [rttLeastMs]
    })
  }
}
