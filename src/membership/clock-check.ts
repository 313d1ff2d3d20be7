/**
 * Checks whether this machine's boot clock is reliable enough for leases, by comparing it with the clocks of peers, called witnesses
 * here. The clock of a virtual machine can stop while its host sleeps, or run at a wrong rate (ADR 0090).
 *
 * Two readings from a witness show how much time has passed on it. That is compared with the shortest and longest time that can have
 * passed locally between the two answers, so a slow network never looks like a wrong clock. A difference does not show which clock is
 * wrong. That is decided by the majority of the witnesses, and by the wall clocks, which a time service corrects.
 */
import { type BootMs, LIMITS, type PeerId } from '../base/index.ts'

/** A fault of this machine's boot clock. `behind`: it has stopped or runs slow. `ahead`: it runs fast. */
type ClockFault = 'behind' | 'ahead'

export interface ClockSample {
  /** The peer's process generation. Samples from different generations are not compared, because the peer's boot clock may have been reset. */
  readonly life: number
  readonly clockMs: number
  readonly wallMs: number
  readonly sentAt: BootMs
  readonly answeredAt: BootMs
  /** The wall clock of this machine at `answeredAt`. */
  readonly ownWallMs: number
}

interface Verdict {
  readonly fault: ClockFault | undefined
  /** Whether this machine's own wall clock confirms the fault that the comparison with the peer found. */
  readonly isSeconded: boolean
}

interface Witness {
  readonly sample: ClockSample
  /** `undefined` until two readings have been compared. */
  verdict: Verdict | undefined
}

/** Tolerance for rounding, and for the boot clock catching up in steps after a suspend. */
const SLACK_MS = 250

export class ClockFaultDetector {
  /** The allowed relative difference between two clocks: twice the drift ratio, because both may drift. */
  private readonly tolerance: number
  /** The latest clock sample and comparison result for each peer. At most one entry per machine in the roster. */
  private readonly witnesses = new Map<PeerId, Witness>()
  private found: { readonly fault: ClockFault; readonly at: BootMs } | undefined

  constructor(driftRatio: number) {
    this.tolerance = 2 * driftRatio
  }

  /** The recently detected fault, if any. It is kept for a while, because a clock that stops intermittently looks right in between. */
  faultAt(now: BootMs): ClockFault | undefined {
    const { found } = this
    return found !== undefined && now - found.at < LIMITS.clockFaultKeptMs ? found.fault : undefined
  }

  /** Records a clock sample from `peer`, and re-evaluates the local clock. @param isWitness whether a peer is connected and has a trusted clock. */
  take(peer: PeerId, sample: ClockSample, isWitness: (peer: PeerId) => boolean): void {
    const earlier = this.witnesses.get(peer)?.sample
    const isSameRun = earlier?.life === sample.life
    if (isSameRun && sample.sentAt < earlier.answeredAt) return
    this.witnesses.set(peer, { sample, verdict: isSameRun ? this.compare(earlier, sample) : undefined })
    const verdicts = [...this.witnesses].flatMap(([one, { verdict }]) => (isWitness(one) ? [verdict] : []))
    const fault = faultOf(verdicts)
    if (fault !== undefined) this.found = { fault, at: sample.answeredAt }
  }

  /** Discards the clock comparison with a peer that has disconnected, because the result goes stale. */
  lose(peer: PeerId): void {
    const witness = this.witnesses.get(peer)
    if (witness !== undefined) witness.verdict = undefined
  }

  private compare(earlier: ClockSample, later: ClockSample): Verdict | undefined {
    const shortestMs = later.sentAt - earlier.answeredAt
    const longestMs = later.answeredAt - earlier.sentAt
    const faultBy = (passedMs: number): ClockFault | undefined => {
      if (passedMs > longestMs * (1 + this.tolerance) + SLACK_MS) return 'behind'
      return passedMs < shortestMs * (1 - this.tolerance) - SLACK_MS ? 'ahead' : undefined
    }
    const fault = faultBy(later.clockMs - earlier.clockMs)
    if (fault === undefined) return { fault, isSeconded: false }
    const isSeconded = faultBy(later.ownWallMs - earlier.ownWallMs) === fault
    const [from, to] = [earlier.wallMs, later.wallMs]
    const isWitnessWrong = from !== undefined && to !== undefined && faultBy(to - from) === undefined
    return isWitnessWrong && !isSeconded ? undefined : { fault, isSeconded }
  }
}

/** Decides by majority if the local clock is faulty. With only two machines, the slower is blamed: its leases last too long, and it may have slept. */
function faultOf(verdicts: readonly (Verdict | undefined)[]): ClockFault | undefined {
  const having = (fault: ClockFault): readonly (Verdict | undefined)[] =>
    verdicts.filter((verdict) => verdict?.fault === fault)
  if (2 * having('behind').length > verdicts.length) return 'behind'
  const ahead = having('ahead')
  if (2 * ahead.length <= verdicts.length) return undefined
  return ahead.length > 1 || ahead[0]?.isSeconded === true ? 'ahead' : undefined
}
