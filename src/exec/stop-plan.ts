/**
 * Decides from the process tree which processes of a command get TERM next (ADR 0155). A program that saves at TERM needs its other
 * processes meanwhile: the workers of its data loader, the `tee` behind it, and the first process of its container.
 */

import type { ProcessInfo, SignalFacts } from '../os/index.ts'

type StoppableProcess = ProcessInfo & SignalFacts
type ListRelatives = (parent: StoppableProcess) => readonly StoppableProcess[]

interface StopStep {
  /** They get TERM. Without any, nothing is left that could save, and all processes get it. */
  readonly programs: readonly StoppableProcess[]
  /** These are suspended above the programs, so that a script neither ends nor begins its next command. */
  readonly wrappers: readonly StoppableProcess[]
}

/** @param groups the process groups that the command began with. A daemon that has left them and its parent is no program. */
export function planStopStep(processes: readonly StoppableProcess[], groups: readonly number[]): StopStep {
  const byParent = Map.groupBy(processes, ({ parent }) => parent)
  const listChildren: ListRelatives = ({ pid }) => byParent.get(pid) ?? []
  const members = listReachable(
    processes.filter(({ group }) => groups.includes(group)),
    listChildren,
  )
  const byPid = new Map(members.map((one) => [one.pid, one]))
  const listAncestors = (one: StoppableProcess): StoppableProcess[] =>
    listReachable([one], ({ parent }) => [byPid.get(parent) ?? []].flat()).slice(1)
  const isLaunched = (one: StoppableProcess): boolean =>
    one.handlesTerm && !one.onlyWaits && isLaunchedBy(byPid.get(one.parent), one)
  const launched = members.filter((one) => isLaunched(one) && !listAncestors(one).some(isLaunched))
  const roots = members.filter(({ parent }) => !byPid.has(parent))
  const programs = launched.length > 0 ? launched : findPrograms(roots, listChildren)
  const ancestors = new Set(programs.flatMap(listAncestors)).difference(new Set(programs))
  return {
    programs,
    wrappers: [...ancestors].filter(({ handlesTerm, onlyWaits }) => !handlesTerm || onlyWaits),
  }
}

/** The topmost processes that handle TERM. A shell runs its trap only when its commands in the foreground have ended, so those come first. */
function findPrograms(tops: readonly StoppableProcess[], listChildren: ListRelatives): StoppableProcess[] {
  const programs: StoppableProcess[] = []
  const open = [...tops]
  // The list grows during this loop.
  for (const one of open) {
    if (!one.handlesTerm) {
      open.push(...listChildren(one))
      continue
    }
    const awaited = listForeground(one, listChildren(one))
    const below = findPrograms(awaited, listChildren)
    programs.push(...(below.length > 0 ? below : [one, ...listReachable(awaited, listChildren)]))
  }
  return programs
}

/** A shell's jobs in the background ignore QUIT, and the `tee` of `exec > >(tee log)` reads its output. A program ends its own forks. */
function listForeground(parent: StoppableProcess, children: readonly StoppableProcess[]): StoppableProcess[] {
  const hasWorkers = children.some(
    ({ isFork, handlesTerm, onlyWaits }) => isFork && handlesTerm && !onlyWaits,
  )
  if (!parent.onlyWaits || hasWorkers) return []
  const readsParent = ({ pipes: { stdin } }: StoppableProcess): boolean =>
    stdin !== undefined && [parent.pipes.stdout, parent.pipes.stderr].includes(stdin)
  return children.filter((child) => !child.ignoresQuit && !readsParent(child))
}

/**
 * A launcher starts its own interpreter again, and gives it a process group of its own, as torchrun does, or reads its errors, as
 * accelerate does. At TERM, both signal all processes of the program. The workers of a program share its group and its errors.
 */
function isLaunchedBy(parent: StoppableProcess | undefined, child: StoppableProcess): boolean {
  if (parent?.executable === undefined || parent.executable !== child.executable || child.isFork) return false
  const { stderr = parent.pipes.stderr } = child.pipes
  return child.group === child.pid || stderr !== parent.pipes.stderr
}

function listReachable(first: readonly StoppableProcess[], listNext: ListRelatives): StoppableProcess[] {
  const all = new Set(first)
  // The set grows during this loop.
  for (const one of all) for (const next of listNext(one)) all.add(next)
  return [...all]
}
