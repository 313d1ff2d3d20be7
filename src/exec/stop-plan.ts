/**
 * Decides from the process tree which processes of a command get TERM next (ADR 0155). A program that saves at TERM needs its other
 * processes meanwhile: the workers of its data loader, the `tee` behind it, and the first process of its container.
 */

import type { ProcessInfo, SignalFacts } from '../os/index.ts'

type StoppableProcess = ProcessInfo & SignalFacts

interface StopStep {
  /** They get TERM. Without any, nothing is left that could save, and all processes get it. */
  readonly programs: readonly StoppableProcess[]
  /** These are suspended above the programs, so that a script neither ends nor begins its next command. */
  readonly wrappers: readonly StoppableProcess[]
}

/**
 * A launcher starts its own interpreter again, and gives it a process group of its own, as torchrun does, or reads its errors, as
 * accelerate does. At TERM, both signal all processes of the program. The workers of a program share its group and its errors.
 */
function isLaunchedBy(parent: StoppableProcess | undefined, child: StoppableProcess): boolean {
  if (parent?.executable === undefined || parent.executable !== child.executable || child.isFork) return false
  const isRead = child.errorStream?.startsWith('pipe:') === true && child.errorStream !== parent.errorStream
  return child.group === child.pid || isRead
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
  // A shell runs its trap only when the child that it waits for has ended. A program that waits for its own forks has to end them.
  const isWorker = ({ isFork, handlesTerm, onlyWaits }: StoppableProcess): boolean =>
    isFork && handlesTerm && !onlyWaits
  const answers = ({ pid, handlesTerm, onlyWaits }: StoppableProcess): boolean =>
    handlesTerm && !suspended.has(pid) && (!onlyWaits || children.get(pid)?.some(isWorker) === true)
  const listTopmost = (is: (one: StoppableProcess) => boolean): StoppableProcess[] =>
    [...members].filter((one) => is(one) && !listAncestors(one).some(is))
  const launched = listTopmost((one) => answers(one) && isLaunchedBy(byPid.get(one.parent), one))
  const programs = launched.length > 0 ? launched : listTopmost(answers)
  return { programs, wrappers: [...new Set(programs.flatMap(listAncestors))].filter((one) => !answers(one)) }
}
