import type { Outcome } from './messages.ts'

/** The reasons why a worker stops an execution, each with the end cause and error text of its result. */
export const STOP_CAUSE_OUTCOMES = {
  cancelled: { cause: 'cancelled', error: 'cancelled' },
  'cancelled-here': { cause: 'cancelled', error: 'cancelled at its worker', isCancelledHere: true },
  'lease-lost': {
    cause: 'lease-lost',
    error: 'the lease could not be kept, so the command was ended in time',
  },
  'lease-revoked': { cause: 'lease-lost', error: 'an admin has revoked its lease', isRevoked: true },
  'submitter-lost': { cause: 'submitter-lost', error: 'the submitter did not answer for too long' },
  /** The submitter reported that the attempt is no longer its newest, or that it does not know the task. */
  'given-up': { cause: 'submitter-lost', error: 'the submitter gave up this attempt' },
  /** The submitter has given up the attempt but still accepts its remaining output, unlike with `given-up`. */
  superseded: { cause: 'submitter-lost', error: 'the submitter gave up this attempt' },
  'node-stopping': { cause: 'node-stopping', error: 'the worker was shut down' },
  timeout: { cause: 'timeout', error: 'the command ran longer than its time limit' },
  idle: { cause: 'timeout', error: 'the command had no output, input or load for its idle timeout' },
  deadline: { cause: 'timeout', error: 'the deadline of the task has passed' },
  quarantined: { cause: 'quarantined', error: 'an admin order stopped all work on the node' },
  /** The node stopped accepting remote work. Only tasks with a terminal are stopped for this, since a terminal gives full interactive access. */
  'not-lent': { cause: 'closed', error: 'the node does not run tasks of other nodes any more' },
  'member-ended': { cause: 'cancelled', error: 'the task has ended on another of its machines' },
  'member-silent': { cause: 'cancelled', error: 'another machine of the task did not answer for too long' },
  'task-ended': { cause: 'closed', error: 'the task in which the command ran has ended' },
  'drain-deadline': {
    cause: 'drain-deadline',
    error: 'the node was drained, and the deadline had passed',
  },
  /** Remote work was switched off. Reported as `drain-deadline`, which makes the submitter rerun the task elsewhere. */
  'switched-off': { cause: 'drain-deadline', error: 'remote work was switched off on the node' },
  /** The machine's owner needs the task's GPU. Reported as `drain-deadline`, so that the task can rerun on another node. */
  'gpu-yielded': {
    cause: 'drain-deadline',
    error: 'the owner of the worker started to use the GPU of the task',
    isYielded: true,
  },
  preempted: {
    cause: 'drain-deadline',
    error: 'an urgent task needed its GPU',
    isYielded: true,
    isPreempted: true,
  },
} as const satisfies Readonly<
  Record<
    string,
    Pick<Outcome, 'cause' | 'error' | 'isCancelledHere' | 'isYielded' | 'isPreempted' | 'isRevoked'>
  >
>

export type StopCause = keyof typeof STOP_CAUSE_OUTCOMES
