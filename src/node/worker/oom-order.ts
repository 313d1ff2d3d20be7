/**
 * Makes the kernel kill the command that is furthest above its reservation when memory runs out, and the node last (ADR 0115).
 *
 * The kernel kills the process with the highest sum of its memory and its `oom_score_adj`, which counts in thousandths of all memory.
 * An ordinary account cannot subtract a reservation from that sum, so the reservation is added to all other commands instead.
 */

import { formatMemory } from '../../base/index.ts'
import { OOM_SCORE_ADJ_MAX } from '../../os/index.ts'

/** Each command counts as at least this large, which is more than a process of the node uses. */
const COMMAND_MIB_MIN = 384

export interface CommandMemory {
  readonly taskId: string
  readonly reservedMib: number
  readonly usedMib: number
  /** The memory of its largest process, which is all that the kernel would compare. */
  readonly largestMib: number
}

const excessMib = ({ usedMib, reservedMib }: CommandMemory): number => usedMib - reservedMib

/** What the other processes of a command leave of its reservation for the largest one. It can be negative. */
const allowanceMib = (command: CommandMemory): number => command.largestMib - excessMib(command)

/** @returns the `oom_score_adj` for each of the commands. It is as low as their order allows, so that a runaway program of the owner still goes first. */
export function planOomScores(
  commands: readonly CommandMemory[],
  { totalMib, nodeScore }: { readonly totalMib: number; readonly nodeScore: number },
): (command: CommandMemory) => number {
  const shiftMib = Math.max(
    ...commands.map((one) => allowanceMib(one) + Math.max(1, COMMAND_MIB_MIN - one.largestMib)),
  )
  return (command) => {
    const added = Math.ceil((OOM_SCORE_ADJ_MAX * (shiftMib - allowanceMib(command))) / totalMib)
    // Commands do not inherit a protection that the owner has given to the node.
    return Math.min(OOM_SCORE_ADJ_MAX, Math.max(0, nodeScore) + added)
  }
}

/** Says what a killed command has used, and names the task that was further above its reservation, if any. */
export function describeMemoryUse(killed: CommandMemory, others: readonly CommandMemory[]): string[] {
  const describe = (who: string, { usedMib, reservedMib }: CommandMemory): string =>
    `${who} used ${formatMemory(usedMib)} and had reserved ${reservedMib === 0 ? 'none' : formatMemory(reservedMib)}`
  const [worst] = others
    .filter((one) => excessMib(one) > Math.max(0, excessMib(killed)))
    .sort((one, other) => excessMib(other) - excessMib(one))
  return [
    ...(killed.usedMib > 0 ? [describe('it', killed)] : []),
    ...(worst === undefined ? [] : [describe(`task ${worst.taskId}`, worst)]),
  ]
}
