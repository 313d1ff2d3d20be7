import { expect, test } from 'vitest'
import type { NodeId } from '../../../src/base/index.ts'
import { TASK_STATES } from '../../../src/base/index.ts'
import { describeTaskState } from '../../../src/node/submitter/explaining.ts'
import { newAttempt } from '../../../src/task/task-record.ts'
import { newRecord, WORKER } from '../../task/support.ts'

const SENTENCES: Readonly<Record<(typeof TASK_STATES)[number], string>> = {
  queued: 'waits until a node can take it (it was submitted just now)',
  placing: 'is being placed: the submitter is choosing a node',
  leasing:
    'waits until the lease authority leases it to attic: the worker stopped answering while it had the task',
  offered:
    'was offered to attic, which has not started it yet: the worker stopped answering while it had the task',
  running: 'runs on attic: the worker stopped answering while it had the task',
  fallback:
    'was lost on attic (worker_lost); as soon as it is certain that it does not run there any more, it starts again, here or on another node',
  completed: 'has completed on attic',
  failed: 'has failed on attic with exit code 3',
  cancelled: 'was cancelled by its owner',
}

test.each(TASK_STATES)('a task that is %s says how it stands', (state) => {
  const attempt = newAttempt(WORKER, 'attic' as NodeId, 0)
  const outcome = { cause: 'exited', exitCode: 3, quiet: true, outputBytes: 0 } as const
  expect(describeTaskState(newRecord({ state, attempt, outcome, reason: 'worker_lost' }))).toBe(
    SENTENCES[state],
  )
  // Also for a record in which nothing else is known.
  expect(describeTaskState(newRecord({ state }))).not.toMatch(/undefined|null/)
})
