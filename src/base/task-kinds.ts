/** The kinds of task, and how the rest of the product treats each. Code asks for a property, not for a kind (ADR 0131). */

export interface TaskTraits {
  /** Whether the word `last` can mean it. */
  readonly isLast: boolean
  /** Whether `--all` and the filters of `wait`, `cancel` and `queue` select it. */
  readonly isInAll: boolean
  /** When lists and counts for people have it. A search, `tasks --all` and JSON always do. */
  readonly listed: 'always' | 'unless stopped' | 'on request'
  /** Whether the recap of `status` and of the dashboard reports it. */
  readonly isInRecap: boolean
  /** Whether its end fires rules. */
  readonly notifies: boolean
  /** Whether its files are downloaded after a cancel. After any other end they are downloaded. */
  readonly filesAfterCancel: 'kept' | 'downloaded'
  /** Its command starts again whenever it ends, so nothing waits for its end. */
  readonly isEndless: boolean
  /** Its starts share one copy of its folder and one set of volumes, which hold its data. */
  readonly keepsCopy: boolean
}

const JOB: TaskTraits = {
  isLast: true,
  isInAll: true,
  listed: 'always',
  isInRecap: true,
  notifies: true,
  filesAfterCancel: 'kept',
  isEndless: false,
  keepsCopy: false,
}
const DERIVED: TaskTraits = { ...JOB, isLast: false, isInAll: false }
const UNSEEN: TaskTraits = { ...DERIVED, listed: 'on request', isInRecap: false, notifies: false }

export const TASK_KINDS = {
  /** A command or function that ends by itself. */
  job: JOB,
  /** A command with a terminal. */
  shell: { ...JOB, isInAll: false, isInRecap: false, filesAfterCancel: 'downloaded' },
  /** A command with `--restart always`. */
  server: { ...JOB, isInAll: false, filesAfterCancel: 'downloaded', isEndless: true, keepsCopy: true },
  /** The `sshd` of one connection. */
  connection: UNSEEN,
  /** A command of `populi exec`, which ends with the task around it. */
  exec: { ...DERIVED, isInRecap: false },
  /** A run of a schedule. */
  scheduled: DERIVED,
  /** A command that a rule has started. */
  reaction: { ...JOB, isLast: false },
  /** A model server that a request has started. Thousands can be stopped in a night. */
  model: { ...DERIVED, listed: 'unless stopped', isInRecap: false },
  /** A test of `populi up` or `populi doctor`, which reports its result itself. */
  self_test: UNSEEN,
} as const satisfies Record<string, TaskTraits>

export type TaskKind = keyof typeof TASK_KINDS

const isTaskKind = (word: unknown): word is TaskKind =>
  typeof word === 'string' && Object.hasOwn(TASK_KINDS, word)

/** Set for a command that a rule has started. It lists the rules that led to the command, separated by spaces. */
export const CAUSED_BY_VARIABLE = 'POPULI_CAUSED_BY'
/** Marks a self-test. */
export const SELF_TEST_ENV = { POPULI_SELF_TEST: '1' } as const

/** A task view, or the detail of an event. */
interface ListedFacts {
  readonly kind?: string | undefined
}

export const kindOfView = ({ kind }: ListedFacts): TaskKind => (isTaskKind(kind) ? kind : 'job')

export const traitsOfView = (view: ListedFacts): TaskTraits => TASK_KINDS[kindOfView(view)]

/** Whether a list for people has the task without being asked for it. */
export function isListed({ listed }: TaskTraits, state: string): boolean {
  return listed === 'always' || (listed === 'unless stopped' && state !== 'cancelled')
}

/** Whether a command ends by waiting, as `sleep 8h` does. Such a task is there to be entered with ssh or `exec`. */
export const isPlaceholderCommand = (argv: readonly string[]): boolean =>
  /(^|[\s/;&])(sleep \S+|tail -[fF] \/dev\/null)$/.test(argv.join(' ').trimEnd())
