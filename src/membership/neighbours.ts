/**
 * Decides which members monitor each other. Up to `fullMeshMax` members, all are neighbours of each other. In a larger mesh the roster is
 * arranged on several pseudo-random rings, which are the same at every node, and the neighbours of a member are the two next to it on
 * each ring. The union of r ≥ 2 random rings is an expander with overwhelming probability: any two members are few hops apart, and no
 * small set of failed machines cuts off others.
 *
 * Each ring is read twice. Read *with all members*, it keeps both sides of a partition dialling each other, so the first successful
 * connection heals the partition. Read *with only the alive or suspect members*, it keeps the rest of a mesh connected when most machines
 * are off, as in a household at night. While all members are up, both readings give the same neighbours.
 *
 * The relation is symmetric, so both ends want the connection, and a node can compute the neighbours of any member. Rejected: random
 * partners chosen by each node (this needs a protocol to agree on and repair them: HyParView), and connections between all members (999
 * peers, with as many streams, where libp2p allows 300 connections).
 */
import { type PeerId, present } from '../base/index.ts'
import { mixHashBits } from './peer-hash.ts'

/** The golden ratio in 32 bits. Multiplying a ring's number by it gives well-spread salts. */
const SALT = 0x9e3779b9

interface Place {
  readonly peer: PeerId
  /** The result of `peerHash`. */
  readonly hash: number
}

export class NeighbourRings {
  /** For each ring, the index of the peer at each position. */
  private readonly order: readonly Uint16Array[]
  /** For each ring, the position of each peer. */
  private readonly places: readonly Uint16Array[]

  /** @param peers the roster in any order. This class refers to peers by their index in it. */
  constructor(peers: readonly Place[], rings: number) {
    this.order = Array.from({ length: rings }, (_, ring) => laidOut(peers, ring))
    this.places = this.order.map((order) => {
      const places = new Uint16Array(order.length)
      order.forEach((peer, place) => {
        places[peer] = place
      })
      return places
    })
  }

  /** Calls `found` for the nearest peer that passes `isOn` on each side of `peer`, on every ring. A peer may be reported more than once. */
  around(peer: number, isOn: (other: number) => boolean, found: (other: number) => void): void {
    for (const [ring, order] of this.order.entries()) {
      const place = present(this.places[ring]?.[peer], 'a place on each ring')
      for (const direction of [1, order.length - 1]) {
        const next = nextOn(order, place, direction, isOn)
        if (next === undefined) return
        found(next)
      }
    }
  }
}

function laidOut(peers: readonly Place[], ring: number): Uint16Array {
  const positions = peers.map(({ peer, hash }, index) => ({
    peer,
    index,
    at: mixHashBits(hash ^ Math.imul(ring + 1, SALT)),
  }))
  positions.sort((one, other) => one.at - other.at || (one.peer < other.peer ? -1 : 1))
  return Uint16Array.from(positions, ({ index }) => index)
}

function nextOn(
  order: Uint16Array,
  from: number,
  direction: number,
  isOn: (other: number) => boolean,
): number | undefined {
  for (let at = (from + direction) % order.length; at !== from; at = (at + direction) % order.length) {
    const peer = present(order[at], 'a peer at each place')
    if (isOn(peer)) return peer
  }
  return undefined
}
