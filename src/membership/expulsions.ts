/**
 * Decides which machines are expelled. Every expulsion is a signed order that is never lifted, and a thief can sign some,
 * too. So an expulsion counts only if the machine that gave it belongs to the mesh itself:
 *
 * - a machine is *out* if a machine that is in has expelled it;
 * - it is *in* if every machine that has expelled it is out, which includes a machine that nobody has expelled;
 * - machines that have expelled each other, directly or in a circle, stay out if these two rules decide nothing. This does
 *   not harm the machines that only they have expelled.
 *
 * The first two rules are the grounded labelling of an argumentation framework (Dung, 1995), so the result does not depend
 * on the sequence of the expulsions. There are two more rules: a machine that has expelled itself has left, whatever others
 * say; and a node always counts itself as in, so that an expulsion holds on the node that issued it.
 */
import type { PeerId } from '../base/index.ts'

export interface Expulsion {
  readonly issuer: PeerId
  readonly subject: PeerId
}

export interface ExpulsionVerdict {
  /** Machines that do not belong to the mesh, including the undecided ones. */
  readonly out: ReadonlySet<PeerId>
  /** Machines that have expelled each other, so that only another machine can break the tie. */
  readonly undecided: ReadonlySet<PeerId>
}

/** Decides which machines are expelled. @param self the evaluating node, which ignores others' expulsions of itself. Omit it for a neutral view. */
export function resolveExpelledPeers(expulsions: readonly Expulsion[], self?: PeerId): ExpulsionVerdict {
  const issuersOf = new Map<PeerId, PeerId[]>()
  const out = new Set<PeerId>()
  for (const { issuer, subject } of expulsions) {
    if (issuer === subject) out.add(subject)
    const issuers = issuersOf.get(subject)
    if (issuers === undefined) issuersOf.set(subject, [issuer])
    else issuers.push(issuer)
  }
  const open = new Map([...issuersOf].filter(([subject]) => subject !== self && !out.has(subject)))
  const undecided = new Set<PeerId>()
  for (;;) {
    settle(open, out)
    if (open.size === 0) return { out, undecided }
    for (const peer of tiedIn(open)) {
      open.delete(peer)
      out.add(peer)
      undecided.add(peer)
    }
  }
}

/** Applies the *in* and *out* rules at the top of this file until no more machines in `open` can be decided. */
function settle(open: Map<PeerId, readonly PeerId[]>, out: Set<PeerId>): void {
  for (let isDeciding = true; isDeciding;) {
    isDeciding = false
    for (const [subject, issuers] of open) {
      const isOut = issuers.some((issuer) => !out.has(issuer) && !open.has(issuer))
      if (!isOut && !issuers.every((issuer) => out.has(issuer))) continue
      open.delete(subject)
      if (isOut) out.add(subject)
      isDeciding = true
    }
  }
}

/**
 * Finds a cycle of machines that expelled each other and were not expelled by any other undecided machine. It is the smallest of the sets
 * of each machine's direct and indirect expellers.
 */
function tiedIn(open: ReadonlyMap<PeerId, readonly PeerId[]>): ReadonlySet<PeerId> {
  const groups = [...open.keys()].map((peer) => {
    const group = new Set<PeerId>()
    const next = [peer]
    for (let at = next.pop(); at !== undefined; at = next.pop())
      for (const issuer of open.get(at) ?? []) {
        if (!open.has(issuer) || group.has(issuer)) continue
        group.add(issuer)
        next.push(issuer)
      }
    return group
  })
  return groups.reduce((least, group) => (group.size < least.size ? group : least))
}
