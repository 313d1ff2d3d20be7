/**
 * Decides from the process tree which processes of a command get TERM next (ADR 0155). A program that saves at TERM needs its other
 * processes meanwhile: the workers of its data loader, the `tee` behind it, and the first process of its container.
 */

import type { ProcessInfo, SignalFacts } from '../os/index.ts'

export type StoppableProcess = ProcessInfo & SignalFacts

export interface StopStep {
  /** They get TERM. Without any, nothing is left that could save, and all processes get it. */
  readonly programs: readonly StoppableProcess[]
  /** These are suspended above the programs, so that a script neither ends nor begins its next command. */
  readonly wrappers: readonly StoppableProcess[]
}

/**
 * @param groups the process groups that the command began with. A daemon that has left them and its parent is no program.
 * @param suspended the wrappers of earlier steps.
 */
export function planStopStep(
  processes: readonly StoppableProcess[],
  groups: readonly number[],
  suspended: ReadonlySet<number>,
): StopStep {
  const children = Map.groupBy(processes, ({ parent }) => parent)
  const members = new Set(processes.filter(({ group }) => groups.includes(group)))
  // The set grows during this loop, so that children of children are visited too.
  for (const { pid } of members) for (const child of children.get(pid) ?? []) members.add(child)
  const byPid = new Map(Array.from(members, (one) => [one.pid, one]))
  const listAncestors = ({ parent }: StoppableProcess): StoppableProcess[] => {
    const ancestors = new Set<StoppableProcess>()
    for (let at = byPid.get(parent); at && !ancestors.has(at); at = byPid.get(at.parent)) ancestors.add(at)
    return [...ancestors]
  }
  // A shell runs its trap only when the child that it waits for has ended.
  const answers = (one: StoppableProcess): boolean =>
    one.handlesTerm && !one.onlyWaits && !suspended.has(one.pid)
  // A launcher such as torchrun would signal the whole group of each copy that it has started.
  const isRank = (one: StoppableProcess): boolean => {
    const { executable } = byPid.get(one.parent) ?? {}
    return one.group === one.pid && executable !== undefined && executable === one.executable
  }
  const listTopmost = (is: (one: StoppableProcess) => boolean): StoppableProcess[] =>
    [...members].filter((one) => is(one) && !listAncestors(one).some(is))
  const ranks = listTopmost((one) => answers(one) && isRank(one))
  const programs = ranks.length > 0 ? ranks : listTopmost(answers)
  return { programs, wrappers: [...new Set(programs.flatMap(listAncestors))].filter((one) => !answers(one)) }
}
