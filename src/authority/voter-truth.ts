/** The status sentence that says how many machines vote, how many of them may be offline, and what would improve that. */
import type { VoterCandidate } from './voter-plan.ts'
import { countVotersPreferringDesktops, isDesktop, isLaptop } from './voter-seats.ts'

interface MemberFacts extends Pick<VoterCandidate, 'name' | 'policy' | 'isWitness' | 'kind' | 'isConnected'> {
  readonly isAdmitted: boolean
  readonly isVoter: boolean
}

export function describeVoterStatus(members: readonly MemberFacts[]): string {
  const voters = members.filter(({ isVoter }) => isVoter)
  const [first] = voters
  if (first === undefined) return 'the lease authority has no voter'
  const admitted = members.filter(({ isAdmitted }) => isAdmitted)
  const eligible = admitted.filter(({ policy, isWitness }) => isWitness || policy !== 'never')
  if (voters.length === 1) return describeSoleVoter(first, admitted, eligible)
  return describeGroup(voters)
}

function describeSoleVoter(
  voter: MemberFacts,
  admitted: readonly MemberFacts[],
  eligible: readonly MemberFacts[],
): string {
  const alone = `${voter.name} is the only voter: while it is away, no node can get a lease`
  if (admitted.length <= 1) return `${alone}; with two more machines, there would be three voters`
  return `${alone}; ${laptopAdvice(voter, eligible) ?? growthAdvice(eligible)}`
}

/** Advice for a mesh that has a single voter because laptops do not vote, or whose sole voter is a laptop about to be replaced. */
function laptopAdvice(voter: MemberFacts, eligible: readonly MemberFacts[]): string | undefined {
  const desktop = eligible.find(isDesktop)
  if (desktop === undefined || countVotersPreferringDesktops(eligible) > 1) return undefined
  if (isLaptop(voter))
    return `it may sleep, so the vote moves to ${desktop.name} as soon as that machine is connected and up to date`
  const laptops = eligible.filter(isLaptop)
  if (laptops.length < 2) return undefined
  return `${namesOf(laptops)} do not vote, because the mesh would stop while they sleep: for three voters, add a machine that stays awake or a witness`
}

function growthAdvice(eligible: readonly MemberFacts[]): string {
  if (eligible.length >= 3)
    return 'there will be three voters as soon as two other machines are connected and up to date'
  const isAskedOfBoth =
    eligible.length === 2 && eligible.every(({ policy, isWitness }) => isWitness || policy === 'always')
  const reason = isAskedOfBoth
    ? 'both machines are set to vote, but two voters cannot decide when either is away, so only one votes'
    : 'a second voter would not help, because two voters cannot decide when either is away'
  return `${reason}: add a third machine or a witness`
}

function describeGroup(voters: readonly MemberFacts[]): string {
  const spare = Math.ceil(voters.length / 2) - 1
  const away = voters.filter(({ isConnected }) => !isConnected)
  const group = `there are ${voters.length} voters`
  if (away.length === 0) return `${group}: ${spare} of them may be away`
  const left = spare - away.length
  const isOrAre = away.length === 1 ? 'is' : 'are'
  return `${group}, and ${namesOf(away)} ${isOrAre} away: ${left > 0 ? `${left} more` : 'no other'} may be away`
}

const namesOf = (facts: readonly MemberFacts[]): string => facts.map(({ name }) => name).join(', ')
