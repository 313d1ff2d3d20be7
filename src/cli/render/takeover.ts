/** Describes what happens to the lease authority when voters are expelled. */
import type { ExpulsionPlanView } from '../../node/control/index.ts'
import { joinWithAnd } from './text.ts'
import { duration, moment } from './time.ts'

type Votes = Pick<ExpulsionPlanView, 'votes' | 'missingVoters' | 'takeover'>
type Takeover = NonNullable<ExpulsionPlanView['takeover']>

/** Describes how a planned expulsion would affect the lease authority. @param expelled the names of the machines to expel. */
export function describeTakeoverPlan(votes: Votes, expelled: readonly string[], now: number): string | false {
  const { takeover } = votes
  if (takeover === undefined) return missingText(votes, expelled)
  if (takeover.by === undefined) return nobodyText(takeover, expelled)
  const who = takeover.isHere ? 'this machine' : takeover.by
  return [
    `${lossText(takeover)}, so ${who} will take over the decisions about leases.`,
    ...waivers(takeover, now),
  ].join(' ')
}

/** Describes how a completed expulsion has affected the lease authority. */
export function describeTakeoverOutcome(
  votes: Votes,
  expelled: readonly string[],
  now: number,
): string | false {
  const { takeover } = votes
  if (takeover === undefined) return missingText(votes, expelled)
  if (takeover.by === undefined) return nobodyText(takeover, expelled)
  const who = takeover.isHere ? 'This machine' : takeover.by
  return [`${who} has taken over the decisions about leases.`, ...waivers(takeover, now)].join(' ')
}

function lossText({ voters, lostVoters }: Takeover): string {
  const names = joinWithAnd(lostVoters)
  if (voters.length === 1) return `${names} had the only vote`
  return `${names} had ${lostVoters.length} of ${voters.length} votes`
}

function waivers({ silent, lostVoters, waitMs }: Takeover, now: number): readonly string[] {
  const it = silent.length === 1 ? 'it' : 'they'
  return [
    ...(silent.length === 0
      ? []
      : [
          `${joinWithAnd(silent)} cannot be reached. Until ${it} can, ${it} may still obey ${joinWithAnd(lostVoters)} and run tasks that start again elsewhere.`,
        ]),
    ...(waitMs === 0
      ? []
      : [
          `New tasks start at once. Tasks that were running can start again elsewhere in ${duration(Math.ceil(waitMs / 1000) * 1000)}, at ${moment(now + waitMs)}.`,
        ]),
  ]
}

function nobodyText({ silent }: Takeover, expelled: readonly string[]): string {
  const where = silent.length === 0 ? 'a machine that has one' : joinWithAnd(silent)
  return `No machine that can be reached has a copy of the leases. If no leases are granted any more, run \`populi expel ${expelled.join(' ')}\` on ${where}.`
}

function missingText({ votes, missingVoters }: Votes, expelled: readonly string[]): string | false {
  if (votes === 'enough') return false
  const start =
    'More than half of the voters cannot be reached. Until enough of them are back, no leases are granted, tasks of `populi submit` wait, and no machine can join.'
  if (missingVoters.length === 0) return start
  return `${start} If ${joinWithAnd(missingVoters)} will not come back, run \`populi expel ${[...expelled, ...missingVoters].join(' ')}\`.`
}
