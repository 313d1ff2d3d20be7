/** Mistakes with bound tasks: a promise that is not kept, and work that stops although it could go on. */
import type { Mutation } from './mutation.ts'

const HOUSEHOLDS = ['late-bindings', 'households']
const OLDER = ['late-bindings', 'older-journals']

export const BINDING_MUTATIONS: readonly Mutation[] = [
  {
    name: 'promise-before-it-is-on-disk',
    why: 'A submitter tells a worker that its task is bound while the journal does not say so.',
    edits: [
      {
        file: 'src/task/bound-attempt.ts',
        find: '    this.attempt.change({ bound: cause })\n    this.recorder.mustWrite()\n',
        replace: '    this.attempt.change({ bound: cause })\n',
      },
    ],
    scenarios: HOUSEHOLDS,
  },
  {
    name: 'bound-task-moves',
    why: 'A bound task begins elsewhere when its lease has run out.',
    edits: [
      {
        file: 'src/task/submitted-task.ts',
        find: ' || this.attempt.outlivesLease) return',
        replace: ') return',
      },
    ],
    scenarios: HOUSEHOLDS,
  },
  {
    name: 'bound-task-stops',
    why: 'A worker ends a bound task when it cannot renew its lease.',
    edits: [
      {
        file: 'src/node/worker/attempt-leases.ts',
        find: "(byAuthority === 'lost' && !this.isBound)",
        replace: "byAuthority === 'lost'",
      },
    ],
    scenarios: HOUSEHOLDS,
  },
  {
    name: 'running-task-never-bound',
    why: 'A task that began with a spare voter stays under its lease when the voters go.',
    edits: [
      {
        file: 'src/task/bound-attempt.ts',
        find: 'if (bindCause !== undefined) this.bind(bindCause)',
        replace: '',
      },
      // A worker that cannot renew its lease asks for the binding, which would hide the first edit.
      {
        file: 'src/task/bound-attempt.ts',
        find: "if (this.unrenewed === this.attempt.current.number) this.bind('not_renewed')",
        replace: '',
      },
    ],
    scenarios: HOUSEHOLDS,
  },
  {
    name: 'no-start-without-a-leader',
    why: 'A task that names its machine waits for a lease.',
    edits: [
      {
        file: 'src/node/submitter/task-lease.ts',
        find: "if (cause === undefined) return { type: 'lease-unavailable', detail }",
        replace: "if (detail !== undefined) return { type: 'lease-unavailable', detail }",
      },
    ],
    scenarios: HOUSEHOLDS,
  },
  {
    name: 'older-journal-trusted',
    why: 'A restarted submitter believes its journal that an attempt is not bound.',
    edits: [
      {
        file: 'src/task/submitted-task.ts',
        find: "if (this.attempt.mayExecute) this.bound.bind('submitter_restarted')",
        replace: '',
      },
    ],
    scenarios: OLDER,
  },
  {
    name: 'no-roll-call',
    why: 'A restarted submitter starts its waiting tasks without asking whether they run already.',
    edits: [
      {
        file: 'src/node/submitter/roll-call.ts',
        find: '.filter(({ mayBind, on }) => mayBind === true && on === undefined)',
        replace: '.filter(() => false)',
      },
    ],
    scenarios: OLDER,
  },
  {
    name: 'second-attempt-accepted',
    why: 'A worker starts a second attempt of a task beside the first.',
    edits: [
      {
        file: 'src/node/worker/worker.ts',
        find: "if (this.runningFor(from).includes(envelope.task_id)) return 'attempt_running'",
        replace: '',
      },
    ],
    scenarios: OLDER,
  },
]
