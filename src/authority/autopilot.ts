/**
 * Chooses the machines that vote. The leader runs it and carries out one change at a time.
 *
 * The group has 1, 3 or 5 voters (`voter-seats.ts`). An even number tolerates no more failures than the next smaller odd one, but has one
 * machine more that can fail, so a second machine does not vote. With the third, two are promoted in one joint change. Every
 * admitted and connected machine first gets the log as a *learner*. It is promoted only when it has caught up and has been
 * connected for `stabilizationMs`, so the group never has to wait for a new voter.
 *
 * | observation                                         | action                                                   |
 * | --------------------------------------------------- | -------------------------------------------------------- |
 * | space for two more voters                            | the two best learners are promoted together              |
 * | a voter is unreachable for `deadVoterDelayMs`       | the best learner takes its place in one joint change     |
 * | the same, but there is no such learner              | none: the voter keeps its vote until `shrinkDelayMs`     |
 * | unreachable for `shrinkDelayMs`, the rest healthy   | the group shrinks to the next odd number                 |
 * | a voter's policy is `never`                         | it is replaced, or the group shrinks, without delay      |
 * | the leader's own policy is `never`                  | it hands leadership over first                           |
 * | a stable machine's policy is `always`               | it takes the place of an `auto` voter                    |
 * | a voter has been far away for `deadVoterDelayMs`    | a nearer stable machine takes its place                  |
 * | a desktop is stable, and laptops vote               | they lose their votes, except as third voter             |
 *
 * A machine that loses its vote stays a learner, so it can be promoted again automatically.
 *
 * *Why shrinking waits so long.* If one of three voters is missing, every commit needs both others; a single voter needs
 * only itself. So shrinking makes the group more available but less durable: a commit that only one machine has is lost with
 * its disk. Availability matters little if the missing machine is back tomorrow, while lost data cannot be restored. So the
 * group shrinks only after a day, and only when all remaining machines are healthy. With `never` there is no delay, because
 * the machine is not expected to vote again.
 *
 * *Why nothing oscillates.* A present voter outranks a candidate of the same policy, so equally good machines never swap
 * places. Promotion and removal both have delays that are longer than a flapping machine stays in one state. `always`
 * outranks `auto`, but only the owner changes it.
 *
 * Rejected: promoting at the first connection (a flapping laptop would join the quorum each time it wakes up); removing dead
 * voters without replacement at once, as Consul and Nomad do (with three machines, two sleeping laptops would leave all
 * decisions to one disk); and choosing voters only by hand (no owner runs the command on the day when it matters).
 *
 * The caller provides the times: `now` and every `…Since` are readings of the leader's boot clock (`peer-health.ts`).
 */
import { type BootMs, LIMITS, type PeerId } from '../base/index.ts'
import type { AutopilotInput, AutopilotOptions, VoterCandidate, VoterPlan } from './voter-plan.ts'
import { countVotersPreferringDesktops, isDesktop, isLaptop, oddVoterCount } from './voter-seats.ts'
import { describeVoterStatus } from './voter-truth.ts'

/** An admitted peer or a current voter, with its role in the current Raft configuration. */
interface Member extends VoterCandidate {
  readonly isAdmitted: boolean
  readonly isSelf: boolean
  readonly isVoter: boolean
  readonly isLearner: boolean
  readonly isFar: boolean
}

/** Plans the next change to the Raft voters and learners. Pure: the same view and time give the same plan. */
export function planVoters(view: AutopilotInput, now: BootMs, options: AutopilotOptions): VoterPlan {
  return new Planner(view, now, options).plan()
}

class Planner {
  private readonly view: AutopilotInput
  private readonly now: BootMs
  private readonly options: AutopilotOptions
  private readonly members: readonly Member[]
  private readonly truth: string
  /** Whether desktops are preferred to laptops as voters. Requires an eligible desktop. */
  private readonly areLaptopsLast: boolean

  constructor(view: AutopilotInput, now: BootMs, options: AutopilotOptions) {
    this.view = view
    this.now = now
    this.options = options
    this.members = membersOf(view, now - options.deadVoterDelayMs)
    this.truth = describeVoterStatus(this.members)
    this.areLaptopsLast = this.candidates().some(isDesktop)
  }

  plan(): VoterPlan {
    const { view, truth } = this
    if (view.isPending) return { type: 'none', truth, waitingFor: 'the current change of voters to finish' }
    const wanted = this.wantedVoters()
    const learners = this.wantedLearners(wanted)
    const isSame = sameMembers(peersOf(wanted), view.voters) && sameMembers(learners, view.learners)
    if (isSame) return this.noChange()
    if (!this.canCommit(wanted)) {
      return { type: 'none', truth, waitingFor: 'more than half of the voters to be connected and caught up' }
    }
    return this.handOver(wanted) ?? this.change(wanted, learners)
  }

  private wantedVoters(): readonly Member[] {
    const voters = this.members.filter(({ isVoter }) => isVoter)
    const ranked = this.candidates().sort(
      (left, right) =>
        Number(this.yieldsToDesktops(left)) - Number(this.yieldsToDesktops(right)) || byVoteRank(left, right),
    )
    const seats = this.seatsFor(ranked)
    const seatsNow = oddVoterCount(voters.length)
    const best = ranked.slice(0, seats)
    if (seats >= seatsNow || this.mayShrinkTo(best)) return best
    // The group may not shrink yet, so fill the remaining seats with voters due for demotion. Prefer connected ones, even with policy `never`.
    const leaving = voters
      .filter((member) => !ranked.includes(member))
      .sort((left, right) => Number(right.isConnected) - Number(left.isConnected) || byVoteRank(left, right))
    // Do not promote a laptop in place of an offline desktop: the next plan would then shrink the group without waiting for that desktop.
    const staying = ranked.filter((member) => member.isVoter || !this.yieldsToDesktops(member))
    return [...staying, ...leaving].slice(0, seatsNow)
  }

  /** The voters that may keep their votes, and the learners that may get one. */
  private candidates(): Member[] {
    return this.members.filter((member) =>
      member.isVoter ? this.keepsVote(member) : this.isPromotable(member),
    )
  }

  private seatsFor(members: readonly Member[]): number {
    return this.areLaptopsLast ? countVotersPreferringDesktops(members) : oddVoterCount(members.length)
  }

  private yieldsToDesktops(member: Member): boolean {
    return this.areLaptopsLast && isLaptop(member)
  }

  /** A voter keeps its vote if its policy allows voting and it has not been disconnected for `deadVoterDelayMs`. */
  private keepsVote(member: Member): boolean {
    return policyOf(member) !== 'never' && !this.isAway(member, this.options.deadVoterDelayMs)
  }

  private isPromotable(member: Member): boolean {
    return member.isLearner && policyOf(member) !== 'never' && this.isStable(member)
  }

  private isStable({ isConnected, connectionSince, caughtUpSince }: Member): boolean {
    const since = this.now - this.options.stabilizationMs
    return isConnected && connectionSince <= since && caughtUpSince !== undefined && caughtUpSince <= since
  }

  private isAway({ isConnected, connectionSince }: Member, forMs: number): boolean {
    return !isConnected && this.now - connectionSince >= forMs
  }

  /**
   * Whether the group may shrink without a replacement. All remaining voters must be healthy, and no leaving voter may be
   * expected back soon. A laptop is not waited for if it would have no vote after its return.
   */
  private mayShrinkTo(best: readonly Member[]): boolean {
    const leaving = this.members.filter((member) => member.isVoter && !best.includes(member))
    return (
      best.length > 0 &&
      best.every(isHealthy) &&
      leaving.every(
        (member) =>
          member.isConnected ||
          policyOf(member) === 'never' ||
          (this.yieldsToDesktops(member) && this.seatsFor([...this.candidates(), member]) === best.length) ||
          this.isAway(member, this.options.shrinkDelayMs),
      )
    )
  }

  /** Chooses the learners: non-voters that are connected or already in the Raft group, up to `LIMITS.raftLearnersMax`. */
  private wantedLearners(voters: readonly Member[]): readonly PeerId[] {
    const rank = (member: Member): number => {
      const isMember = member.isLearner || member.isVoter
      if (!isMember && policyOf(member) !== 'always') return 1
      return this.isAway(member, this.options.deadVoterDelayMs) ? 2 : 0
    }
    const candidates = this.members.filter(
      (member) =>
        member.isAdmitted &&
        !voters.includes(member) &&
        (member.isLearner || member.isVoter || member.isConnected),
    )
    return peersOf(
      candidates
        .sort((left, right) => rank(left) - rank(right) || byVoteRank(left, right))
        .slice(0, LIMITS.raftLearnersMax),
    )
  }

  /** Whether the joint configuration can commit: most old voters are connected, and most new voters are connected and caught up. */
  private canCommit(wanted: readonly Member[]): boolean {
    const voters = this.members.filter(({ isVoter }) => isVoter)
    return (
      2 * wanted.filter(isHealthy).length > wanted.length &&
      2 * voters.filter(({ isConnected }) => isConnected).length > voters.length
    )
  }

  /** Plans a leadership transfer if this leader is about to lose its vote. Without a successor, it leads until the change commits, then steps down. */
  private handOver(wanted: readonly Member[]): VoterPlan | undefined {
    if (wanted.some(({ isSelf }) => isSelf)) return undefined
    const [successor] = wanted.filter((member) => member.isVoter && isHealthy(member))
    if (successor === undefined) return undefined
    const why = `this machine gives up its vote, so ${successor.name} becomes the leader`
    return { type: 'transfer', to: successor.peer, why, truth: this.truth }
  }

  private change(wanted: readonly Member[], learners: readonly PeerId[]): VoterPlan {
    const voters = peersOf(wanted)
    return { type: 'change', voters, learners, why: this.why(wanted, learners), truth: this.truth }
  }

  private why(wanted: readonly Member[], learners: readonly PeerId[]): string {
    const promoted = wanted.filter(({ isVoter }) => !isVoter)
    const demoted = this.members.filter((member) => member.isVoter && !wanted.includes(member))
    const fresh = this.members.filter(
      (member) => learners.includes(member.peer) && !member.isLearner && !member.isVoter,
    )
    const dropped = this.view.learners.length + fresh.length > learners.length + promoted.length
    const parts = [
      ...(promoted.length > 0 ? [`${namesOf(promoted)} can vote`] : []),
      ...demoted.map((member) => `${member.name} ${this.whyDemoted(member)}`),
      ...(fresh.length > 0 ? [`${namesOf(fresh)} starts to follow the log`] : []),
    ]
    if (parts.length > 0) return parts.join('; ')
    return dropped
      ? 'a machine that has left the mesh stops following the log'
      : 'the members are put in order'
  }

  private whyDemoted(member: Member): string {
    if (!member.isAdmitted) return 'does not belong to the authority any more'
    if (policyOf(member) === 'never') return 'may not vote according to its settings'
    if (this.yieldsToDesktops(member) && member.isConnected) return 'may sleep'
    if (member.isConnected)
      return member.isFar ? 'is farther away than others' : 'is replaced by a better voter'
    return `has been unreachable for ${Math.round((this.now - member.connectionSince) / 1000)} s`
  }

  private noChange(): VoterPlan {
    const { truth } = this
    const waits = this.members.flatMap((member) => this.waitOf(member) ?? [])
    return waits.length === 0
      ? { type: 'none', truth }
      : { type: 'none', truth, waitingFor: waits.join('; ') }
  }

  private waitOf(member: Member): string | undefined {
    const { name } = member
    if (member.isVoter) {
      if (this.keepsVote(member))
        return member.isConnected
          ? undefined
          : `${name} to come back, or to be away long enough to be replaced`
      return `a machine that can replace ${name} as a voter`
    }
    if (policyOf(member) === 'never' || !member.isConnected || this.isStable(member)) return undefined
    if (!member.isLearner) return `room for ${name} among the learners`
    return member.caughtUpSince === undefined
      ? `${name} to catch up`
      : `${name} to be connected and up to date for a while`
  }
}

function membersOf({ self, voters, learners, peers }: AutopilotInput, farBefore: number): readonly Member[] {
  const admitted = peers.map((peer) => ({ ...peer, isAdmitted: true }))
  const gone = voters
    .filter((voter) => !peers.some(({ peer }) => peer === voter))
    .map((peer) => ({ ...NOT_ADMITTED, peer, name: peer }))
  return [...admitted, ...gone].map((member) => {
    const isSelf = member.peer === self
    return {
      ...member,
      ...(isSelf ? { isConnected: true } : {}),
      isSelf,
      isVoter: voters.includes(member.peer),
      isLearner: learners.includes(member.peer),
      isFar: !isSelf && member.farSince !== undefined && member.farSince <= farBefore,
    }
  })
}

const NOT_ADMITTED = {
  isAdmitted: false,
  policy: 'never',
  isWitness: false,
  kind: 'other',
  isConnected: false,
  connectionSince: Number.NEGATIVE_INFINITY as BootMs,
  caughtUpSince: undefined,
  farSince: undefined,
} as const

const policyOf = ({ isWitness, policy }: Member): Member['policy'] => (isWitness ? 'always' : policy)

const isHealthy = ({ isSelf, isConnected, caughtUpSince }: Member): boolean =>
  isSelf || (isConnected && caughtUpSince !== undefined)

/** Sorts the best candidates for a vote first. This is a total order, so that every leader makes the same choice. */
function byVoteRank(left: Member, right: Member): number {
  return (
    voteRankOf(left) - voteRankOf(right) ||
    compare(trustedSince(left), trustedSince(right)) ||
    compare(left.peer, right.peer)
  )
}

/**
 * `always` comes first and `never` last. Within `auto`, near machines come first, because every commit takes a round
 * trip to a majority. Then come present voters, then the leader, then connected machines.
 */
function voteRankOf(member: Member): number {
  const policy = { always: 0, auto: member.isFar ? 16 : 8, never: 24 }[policyOf(member)]
  const place = member.isSelf ? 0 : member.isConnected ? 1 : 2
  return policy + (member.isVoter ? 0 : 4) + place
}

/** Sort key for voter candidates, lowest first: the longest connected or, among disconnected machines, the most recently seen. */
const trustedSince = ({ isConnected, connectionSince }: Member): number =>
  isConnected ? connectionSince : -connectionSince

const compare = <Value extends number | string>(left: Value, right: Value): number =>
  left < right ? -1 : left > right ? 1 : 0

const peersOf = (members: readonly Member[]): readonly PeerId[] => members.map(({ peer }) => peer).sort()
const namesOf = (members: readonly Member[]): string => members.map(({ name }) => name).join(', ')

function sameMembers(left: readonly PeerId[], right: readonly PeerId[]): boolean {
  const set = new Set(right)
  return left.length === set.size && left.every((peer) => set.has(peer))
}
