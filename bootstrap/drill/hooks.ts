/**
 * The place of each step in the sources. `hold.ts` installs this table in the nodes, and a test compares it with the
 * classes. So renaming a method breaks the test instead of silently disabling the drill.
 *
 * A hook is a method of a driver and a condition on its arguments. Later calls wait behind a held one where their order
 * matters: a stream, a pipe and a journal may be slow, but they keep their order.
 */
import type { ClientCommand } from '../../src/authority/index.ts'
import type { TaskMessage, WorkerEvent } from '../../src/task/index.ts'

export interface Hook {
  /** Path in the repository. */
  readonly file: string
  readonly class: string
  readonly method: string
  /** `before`: the call is held. `after`: the call is made, and its answer is held. */
  readonly when: 'before' | 'after'
  /** Which matching call is held, counted from the request. */
  readonly nth: number
  /** Whether later calls of the method wait behind the held one. */
  readonly inOrder: boolean
  /** The method returns no promise, so the whole process waits. */
  readonly isBlocking?: boolean
  readonly matches: (args: readonly unknown[]) => boolean
}

/** An event that the worker has not processed. Later events wait for it anyway. */
const attempt = (type: WorkerEvent['type']): Hook => ({
  file: 'src/node/worker/worker-attempt.ts',
  class: 'WorkerAttempt',
  method: 'process',
  when: 'before',
  nth: 1,
  inOrder: false,
  matches: ([event]) => (event as WorkerEvent).type === type,
})

/** A request to the authority that was not sent, or whose answer was not received. */
const asked = (type: ClientCommand['type'], when: Hook['when']): Hook => ({
  file: 'src/node/authority/authority-client.ts',
  class: 'AuthorityClient',
  method: 'execute',
  when,
  nth: 1,
  inOrder: false,
  matches: ([command]) => (command as ClientCommand).type === type,
})

/** A message between submitter and worker that was not sent, or that has arrived and was not processed. */
const message = (method: 'send' | 'dispatch', type: TaskMessage['type'], nth = 1): Hook => ({
  file: 'src/node/transport/task-link.ts',
  class: 'TaskMessageChannel',
  method,
  when: 'before',
  nth,
  inOrder: true,
  matches: ([, one]) => (one as TaskMessage).type === type,
})

/** A command to the guardian that was not sent. */
const guardian = (kind: 'run' | 'interrupt'): Hook => ({
  file: 'src/exec/guardian-process.ts',
  class: 'GuardianProcess',
  method: 'send',
  when: 'before',
  nth: 1,
  inOrder: true,
  matches: ([command]) => (command as { kind: string }).kind === kind,
})

/** The hooks by the names that `steps.ts` uses. */
export const HOOKS = {
  // The journal is written meanwhile, because it does not wait for the placement.
  'journalled, not placed': {
    file: 'src/node/submitter/submission.ts',
    class: 'Submission',
    method: 'place',
    when: 'before',
    nth: 1,
    inOrder: false,
    matches: () => true,
  },
  'lease requested': asked('lease.grant', 'before'),
  'lease granted, unheard': asked('lease.grant', 'after'),
  'lease granted, not offered': message('send', 'remote_task_envelope'),
  'envelope arrived': message('dispatch', 'remote_task_envelope'),
  'offer taken, not started': guardian('run'),
  'started, untold': message('send', 'remote_task_started'),
  'output flowing': message('send', 'remote_task_output', 3),
  'renewal in flight': asked('lease.renew', 'after'),
  "renewal of the submitter's lease in flight": message('dispatch', 'remote_task_renew'),
  'cancel arrived': message('dispatch', 'remote_task_cancel'),
  // The drill cancels `populi run` with Ctrl-C.
  'cancel taken, still running': guardian('interrupt'),
  'ended, not noted': attempt('ended'),
  'result noted, not sent': message('send', 'remote_task_result'),
  'result arrived': message('dispatch', 'remote_task_result'),
  'final, not acknowledged': message('send', 'remote_task_result_ack'),
  'acknowledged, lease not released': asked('lease.release', 'before'),
} as const satisfies Record<string, Hook>

export type HookName = keyof typeof HOOKS
