/**
 * Tells whether the boot clock of this machine is fit for leases, by comparing it with those of other machines, the witnesses.
 * The clock of a virtual machine can stop while its host sleeps, or run at a wrong rate (ADR 0090).
 *
 * Two readings of a witness show how much time has passed there. That is compared with the shortest and the longest time that
 * can have passed here between the two answers, so a slow network never looks like a wrong clock. A difference does not show
 * which of the two clocks is wrong. The majority of the witnesses decides that, and so do the wall clocks, which a time
 * service corrects.
 */
import { type BootMs, LIMITS, type PeerId } from '../base/index.ts'

/** `behind`: the clock has stopped or is slow. `ahead`: it is fast. */
type ClockFault = 'behind' | 'ahead'

export interface ClockSample {
  /** The run of the witness. Its boot clock may start again with the next one. */
  readonly life: number
  readonly clockMs: number
  /** Version 0.1 sends none. */
  readonly wallMs: number | undefined
  readonly sentAt: BootMs
  readonly answeredAt: BootMs
  /** The wall clock of this machine at `answeredAt`. */
  readonly ownWallMs: number
}

interface Verdict {
  readonly fault: ClockFault | undefined
  /** The wall clock of this machine agrees with the witness. */
  readonly isSeconded: boolean
}

interface Witness {
  readonly sample: ClockSample
  /** `undefined` until two readings have been compared. */
  verdict: Verdict | undefined
}

/** The boot clock catches up with a suspend in steps, and rounds. */
const SLACK_MS = 250

export class ClockCheck {
  /** Each of the two clocks may be off by the drift ratio. */
  private readonly tolerance: number
  /** At most one for each machine of the roster. */
  private readonly witnesses = new Map<PeerId, Witness>()
  private found: { readonly fault: ClockFault; readonly at: BootMs } | undefined

  constructor(driftRatio: number) {
    this.tolerance = 2 * driftRatio
  }

  /** The fault that was seen lately. A clock that has stopped once is right between two stops, so the finding lasts. */
  faultAt(now: BootMs): ClockFault | undefined {
    const { found } = this
    return found !== undefined && now - found.at < LIMITS.clockFaultKeptMs ? found.fault : undefined
  }

  /** @param isWitness whether a peer is connected, and its clock may be believed. */
  take(peer: PeerId, sample: ClockSample, isWitness: (peer: PeerId) => boolean): void {
    const earlier = this.witnesses.get(peer)?.sample
    const isSameRun = earlier?.life === sample.life
    if (isSameRun && sample.sentAt < earlier.answeredAt) return
    this.witnesses.set(peer, { sample, verdict: isSameRun ? this.compare(earlier, sample) : undefined })
    const verdicts = [...this.witnesses].flatMap(([one, { verdict }]) => (isWitness(one) ? [verdict] : []))
    const fault = faultOf(verdicts)
    if (fault !== undefined) this.found = { fault, at: sample.answeredAt }
  }

  /** The verdict of a witness that was away says nothing about the time since. */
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

/**
 * When two machines disagree, the slower one takes the blame, because its leases last too long. The other one may only have
 * seen it sleep.
 */
function faultOf(verdicts: readonly (Verdict | undefined)[]): ClockFault | undefined {
  const having = (fault: ClockFault): readonly (Verdict | undefined)[] =>
    verdicts.filter((verdict) => verdict?.fault === fault)
  if (2 * having('behind').length > verdicts.length) return 'behind'
  const ahead = having('ahead')
  if (2 * ahead.length <= verdicts.length) return undefined
  return ahead.length > 1 || ahead[0]?.isSeconded === true ? 'ahead' : undefined
}
