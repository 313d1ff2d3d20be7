/** Checks the promises, which hold for every step and fault. `expectations.ts` contains the expected ends. */
import type { CellFacts } from './cell.ts'
import { type Ending, endingText, expectedOf } from './expectations.ts'
import { isWhole, overlaps } from './task-lifecycle.ts'

export interface Verdict {
  readonly step: string
  readonly fault: string
  /** A short description of how the task ended, where, and why there. */
  readonly outcome: string
  /** Number of processes that ran, according to their own logs. */
  readonly starts: number
  readonly finalResults: number
  readonly ok: boolean
  /** No promise was broken; at most the end differs from the expected one. */
  readonly keepsPromises: boolean
  /** How often the cell was run (`run-cells.ts`). */
  readonly turns: number
  /** The problems that were found; empty when `ok`. */
  readonly violations: readonly string[]
  readonly tookMs: number
  /** Makes the same files and interrupts the same one, in cells with files. */
  readonly seed?: number
}

export function judge(facts: CellFacts): Verdict {
  const broken = [...promisesBroken(facts, facts.step.isDetached), ...exitCodeWrong(facts)]
  const violations = broken.length > 0 ? broken : unexpected(facts)
  return {
    step: facts.step.name,
    fault: facts.fault.name,
    outcome: outcomeOf(facts),
    starts: facts.executions.length,
    finalResults: facts.task?.finalResults ?? 0,
    ok: violations.length === 0,
    keepsPromises: broken.length === 0,
    turns: 1,
    violations,
    tookMs: facts.tookMs,
  }
}

/**
 * For example `completed at the worker`, `completed at the submitter (worker_lost)` or `failed (submitter_restarted)`.
 */
export function outcomeOf({ task, roles }: Pick<CellFacts, 'task' | 'roles'>): string {
  if (task === undefined) return 'unknown'
  const { state, node, reason } = task
  const role = node === roles.worker ? 'the worker' : 'the submitter'
  const why = reason === undefined || ROUTINE.has(reason) ? '' : ` (${reason})`
  return state === 'completed' ? `completed at ${role}${why}` : `${state}${why}`
}

function unexpected(facts: CellFacts): readonly string[] {
  const { step, fault, task, roles } = facts
  const messages: Partial<Record<string, Ending>> = {
    completed: task?.node === roles.worker ? 'W' : 'S',
    cancelled: 'C',
    failed: 'F',
  }
  // A task with an image never moves to its submitter by itself. It is placed again.
  const again = (ending: Ending): Ending => (ending === 'S' && facts.isInContainer ? 'W' : ending)
  const expected = expectedOf(step, fault).map(again)
  const message = messages[task?.state ?? '']
  if (message !== undefined && expected.includes(message)) return []
  return [`expected: ${expected.map(endingText).join(' or ')}`]
}

/** Reasons of tasks that ran where they were wanted, without a fault. */
const ROUTINE: ReadonlySet<string> = new Set(['populi_remote_lease_hold', 'requested_node'])

/** What must be true of every task, whatever it does. */
export function promisesBroken(
  facts: Omit<CellFacts, 'step' | 'taskId' | 'cli' | 'tookMs'>,
  isDetached: boolean,
): readonly string[] {
  const { task, executions, output, leftovers, leasesLeft, nodesEnded, fault } = facts
  const found: string[] = overlaps(executions).map((text) => `executions overlap: ${text}`)
  const say = (isWrong: boolean, text: string): void => {
    if (isWrong) found.push(text)
  }
  say(task === undefined, 'the submitter does not know the task')
  say(task?.finalResults !== 1, `${task?.finalResults ?? 0} final results, in state ${task?.state}`)
  const perToken = Map.groupBy(executions, ({ token }) => token)
  for (const [token, all] of perToken)
    say(all.length > 1, `${all.length} executions under lease ${token === 0 ? 'none' : token}`)
  say(
    task?.state === 'completed' && !executions.some(({ isOver }) => isOver),
    'completed, but no execution reached its end',
  )
  // On a full disk, the output of tasks is deleted first (ADR 0031). A worker stores only that of detached tasks.
  const mayBeCut =
    fault.name === 'disk full at the submitter' || (isDetached && fault.name === 'disk full at the worker')
  say(
    task?.state === 'completed' && !isWhole(output) && !mayBeCut,
    'completed, but output of its last execution is missing',
  )
  for (const pid of facts.overdue ?? []) found.push(`process ${pid} still ran when it had to be over`)
  say(leftovers.length > 0, `processes left: ${leftovers.join(' ')}`)
  for (const { leaseId, holder } of leasesLeft) found.push(`lease ${leaseId} of ${holder} is left`)
  say(
    nodesEnded.length > 0 && !fault.name.startsWith('disk'),
    `nodes ended by themselves: ${nodesEnded.join(' ')}`,
  )
  return found
}

function exitCodeWrong({ task, cli }: CellFacts): readonly string[] {
  if (cli.exitCode === undefined) return ['`populi run` has not ended']
  // The node ended and closed the connection, so the CLI could not learn the result.
  if (cli.results === 0) return cli.exitCode === 0 ? ['`populi run` ended with 0 without a result'] : []
  if (cli.results > 1) return [`\`populi run\` received ${cli.results} results`]
  const right = task?.state === 'completed' ? cli.exitCode === 0 : cli.exitCode !== 0
  return right ? [] : [`\`populi run\` ended with ${cli.exitCode}, but the task is ${task?.state}`]
}
