import { DAY_MS, MiB } from '../units.ts'

/** The part of the limits about tasks of other machines, the history, and keepers. */
export const ANYWHERE_LIMITS = {
  /** Tasks in the history of one node, and as many members of arrays. The oldest ones are deleted. */
  historyTasksMax: 100_000,
  /** The age at which a task is deleted from the history. */
  historyKeptMs: 90 * DAY_MS,
  /** The last values of ended tasks on one node, for `populi best`: about 250,000 runs with ten values each. The oldest ones are deleted, as are those older than the history. */
  recordedValuesBytesMax: 256 * MiB,
  /** Numbers of a task's output that are recorded besides its losses and accuracies: those printed last. `--by` finds another one only while the output is kept. */
  recordedOtherValuesMax: 32,
  /** Characters of the name of a recorded value. The rest is cut off. */
  recordedNameCharsMax: 100,
  /** Code of a submitted folder that is hashed, and as much of its other files, so that `populi best` can tell different inputs. Each file costs 4 KiB more. The largest files beyond it count with their sizes and modification times. */
  codeDigestBytesMax: 8 * MiB,
  /** Array members whose values come in one answer. The next call has the following ones. */
  recordedPageRunsMax: 2500,
  /** Characters of a command in the history and in lists. The rest is cut off. */
  listedCommandCharsMax: 1000,
  /** Tasks on one page of a list. A higher number is refused. */
  taskPageMax: 500,
  /** One page of a task list sent between two nodes. A longer page is cut, and the next one has the rest. */
  taskPageBytesMax: MiB / 2,
  /** Characters of a search text. A longer one is refused. */
  taskSearchCharsMax: 200,
  /** The wait for another machine's list of tasks. A machine that takes longer is named in the answer. */
  taskSearchTimeoutMs: 2500,
  /** How long a command about one task waits for a machine that has fallen silent, if no other can answer. Then that machine counts as away. */
  taskSlowAnswerMsMax: 45_000,
  /** How long `wait` and `logs --follow` search for a task whose machine has gone. Then they fail, and name that machine. */
  taskLostMsMax: 600_000,
  /** Unfinished tasks that one machine has handed over to keepers. Further tasks stay on that machine. */
  handedOverMax: 2048,
  /** A task handed over to a keeper, as JSON with its `--each` list: it must fit one message. A larger task is not handed over. */
  handedRequestBytesMax: 1_000_000,
  /** Tasks about which a keeper reports in one answer. The next request asks about the others. */
  reportedTasksMax: 50,
  /** How long an unanswered hand-over is retried. Then the task fails, because the keeper may forget whether it accepted it. */
  handOverMsMax: 30 * DAY_MS,
  /** How long a keeper remembers whether it has taken a task. */
  keeperVerdictsKeptMs: 90 * DAY_MS,
  /** Hand-over decisions that one keeper remembers. The oldest ones are deleted. */
  keeperVerdictsMax: 10_000,
  /** How long a keeper keeps results that were not downloaded. */
  gatheredResultsKeptMs: 90 * DAY_MS,
} as const
