/** Mistakes that make a schedule run twice, or not at all. */
import type { Mutation } from './mutation.ts'

const scenarios = ['schedules']
const file = 'src/authority/schedule-commands.ts'

export const SCHEDULE_MUTATIONS: readonly Mutation[] = [
  {
    name: 'last-due-time-forgotten',
    why: 'A schedule does not remember the due time that began its last run.',
    edits: [{ file, find: '{ ...before, doneUntilUnixMs: dueUnixMs }', replace: 'before' }],
    scenarios,
  },
  {
    name: 'own-run-unknown-to-the-leader',
    why: 'A leader begins a due time again that the named machine has run by itself.',
    edits: [
      {
        file: 'src/features/schedules/node/due-times.ts',
        find: 'place.peer === row.anchor',
        replace: 'place.peer === undefined',
      },
      {
        file: 'src/features/schedules/node/anchors.ts',
        find: 'if (oldest === undefined) return',
        replace: 'return',
      },
    ],
    scenarios,
  },
  {
    name: 'missed-times-not-listed',
    why: 'The newest due time is made up for, and those before it vanish.',
    edits: [
      {
        file: 'src/features/schedules/node/due-times.ts',
        find: 'if (older !== undefined) return miss(older, blocker)',
        replace: '',
      },
    ],
    scenarios,
  },
]
