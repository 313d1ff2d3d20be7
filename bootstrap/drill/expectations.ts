/**
 * The expected end of a task in each cell. The promises in `judge.ts` hold in every cell. This table says what a user
 * can expect in addition. There is one row per fault and one word per phase of a task's life. Each letter is an
 * acceptable end:
 *
 *     W  completed at the worker
 *     S  completed at the submitter, after the worker's attempt failed; with `--fallback none` failed instead
 *     C  cancelled
 *     F  failed, with its reason
 *
 * There are several letters where the end depends on timing, for example on whether a lease expires before a process is
 * restarted. Some rules can be seen in the whole table: a fault that kills the command does not end the task, a
 * cancelled task is not run elsewhere, and a final result does not change.
 */
import { assert, present } from '../../src/base/index.ts'
import type { Fault } from './faults.ts'
import type { Phase, Step } from './steps.ts'

export type Ending = 'W' | 'S' | 'C' | 'F'

const PHASES: readonly Phase[] = [
  'placing',
  'leasing',
  'offered',
  'running',
  'cancelling',
  'ended',
  'reporting',
  'final',
]

/**
 * `--on` names the worker, so a task fails with that reason if the worker is away when the task is placed. An attached
 * task ends with its submitter if that is stopped in an orderly way, or is away for longer than the lease. A cancel may
 * come too late, after the command has ended.
 */
// biome-ignore format: a table
const EXPECTED: Readonly<Record<string, string>> = {
  //                                                placing leasing offered running cancelling ended reporting final
  'kill -9 of the submitter':                       'WSF    WSF     WSF     WSF     CW         WS    WS        W',
  'kill -9 of the submitter, back after the lease': 'WSF    WSF     WSF     WSF     CW         WS    WS        W',
  'kill -9 of the worker':                          'WSF    WS      WS      S       C          S     WS        W',
  "kill -9 of the worker's guardian":               'W      W       WS      S       C          W     W         W',
  'kill -9 of the leader':                          'W      W       W       W       C          W     W         W',
  'kill -STOP of the submitter':                    'WS     WS      WS      WS      CW         WS    WS        W',
  'kill -STOP of the worker':                       'S      S       S       S       C          SW    WS        W',
  'restart of the submitter':                       'C      C       CW      CW      CW         WC    WC        W',
  'restart of the worker':                          'WSF    WS      WS      S       C          W     WS        W',
  'quorum lost':                                    'SF     S       S       S       C          S     WS        W',
  'submitter and worker cut off from each other':   'WSF    WS      WS      WS      CW         WS    WS        W',
  'submitter no longer heard by the worker':        'WSF    WS      WS      WS      CW         WS    WS        W',
  'worker no longer heard by the submitter':        'WSF    WS      WS      WS      CW         WS    WS        W',
  'worker cut off from everybody':                  'WSF    WS      WS      S       CW         WS    WS        W',
  'disk full at the submitter':                     'WSCF   WSCF    WSCF    WSCF    CW         WSC   WSC       W',
  'disk full at the worker':                        'WSF    WS      WS      WS      CW         WS    WS        W',
  'kill -9 of the worker and its guardian':         'WSF    WS      WS      S       C          S     WS        W',
  'engine frozen':                                  'W      W       W       W       C          W     W         W',
  'engine frozen, and kill -STOP of the worker':    'S      S       S       S       C          SW    WS        W',
}

/** A detached task goes on whatever happens to its submitter. */
// biome-ignore format: a table
const EXPECTED_DETACHED: Readonly<Record<string, string>> = {
  ...EXPECTED,
  'kill -9 of the submitter':                       'WSF    WS      WS      WS      CW         WS    WS        W',
  'kill -9 of the submitter, back after the lease': 'WSF    WS      WS      WS      CW         WS    WS        W',
  'restart of the submitter':                       'WSF    WS      WS      WS      CW         WS    WS        W',
  'disk full at the submitter':                     'WSF    WS      WS      WS      CW         WS    WS        W',
}

/** The acceptable ends in this cell. */
export function expectedOf(step: Step, fault: Fault): readonly Ending[] {
  const table = step.isDetached ? EXPECTED_DETACHED : EXPECTED
  const row = present(table[fault.name], `what is expected of ${fault.name}`).split(/\s+/)
  assert(row.length === PHASES.length, `${fault.name}: one word per phase`)
  const messages = [...present(row[PHASES.indexOf(step.phase)], 'a word')] as Ending[]
  return step.fallback === 'none' ? messages.map((message) => (message === 'S' ? 'F' : message)) : messages
}

export const endingText = (ending: Ending): string => ENDINGS[ending]

const ENDINGS: Readonly<Record<Ending, string>> = {
  W: 'completed at the worker',
  S: 'completed at the submitter',
  C: 'cancelled',
  F: 'failed',
}
