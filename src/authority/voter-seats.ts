/**
 * How many machines vote. Laptops sleep, and often all at the same time, so in a mesh with a desktop the other voters must be
 * a majority without them (ADR 0007).
 *
 * | machines that are no laptops | voters                          |
 * | ---------------------------- | ------------------------------- |
 * | 1                            | 1                               |
 * | 2                            | 3 with a laptop, and 1 without  |
 * | 3 or 4                       | 3                               |
 * | 5 or more                    | 5                               |
 *
 * The number depends only on facts that all leaders share. Distance is not among them, because a machine is far from one
 * leader and near another.
 */
import type { VoterCandidate } from './voter-plan.ts'

/** More voters would make every commit slower, to tolerate failures that do not occur in a personal mesh. */
const VOTERS_MAX = 5

type Machine = Pick<VoterCandidate, 'kind'>

/** Rounds `count` down to a valid number of voters: 0, 1, 3 or 5. */
export function oddVoterCount(count: number): number {
  const most = Math.min(count, VOTERS_MAX)
  return most % 2 === 1 ? most : Math.max(0, most - 1)
}

/** The number of voters to choose from these machines, such that the voters still have a majority while all laptops sleep. */
export function countVotersPreferringDesktops(machines: readonly Machine[]): number {
  const others = machines.filter((machine) => !isLaptop(machine)).length
  return oddVoterCount(others === 2 ? Math.min(machines.length, 3) : others)
}

export const isLaptop = ({ kind }: Machine): boolean => kind === 'laptop'
export const isDesktop = ({ kind }: Machine): boolean => kind === 'desktop'
