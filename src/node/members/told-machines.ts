/** Decides which of the machines that a former member has told of stay in the roster (ADR 0047). */
import type { PeerId } from '../../base/index.ts'
import type { Expulsion } from '../../membership/index.ts'

/** For each machine that is not confirmed, the member that told of it. */
type Tellers = ReadonlyMap<PeerId, PeerId>

/**
 * A worker may know all remaining admins only from the machine that is gone. So they stay if that machine has left by itself. A machine
 * also stays if the expulsion rests on it, because dropping it would bring the expelled one back.
 */
export function outlastsTeller(peer: PeerId, tellers: Tellers, expulsions: readonly Expulsion[]): boolean {
  const teller = tellers.get(peer)
  const issuers = expulsions.flatMap(({ issuer, subject }) => (subject === teller ? [issuer] : []))
  if (teller === undefined || issuers.length === 0) return false
  const chains = issuers.filter((issuer) => issuer !== teller).map((issuer) => chainOf(issuer, tellers))
  if (chains.length === 0) return true
  return chains.every((chain) => chain.has(teller)) && chains.some((chain) => chain.has(peer))
}

/** The machine, the member that told of it, the member that told of that one, and so on. */
function chainOf(peer: PeerId, tellers: Tellers): ReadonlySet<PeerId> {
  const chain = new Set([peer])
  for (const link of chain) chain.add(tellers.get(link) ?? link)
  return chain
}
