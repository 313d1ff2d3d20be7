import { expect, test } from 'vitest'
import type { UnkillableProcess } from '../../../src/exec/index.ts'
import { buildAttemptOutcome, formatEnvOverrideNotices } from '../../../src/node/worker/execution-spec.ts'

const root = { pid: 42, command: 'sleep 300', isProtected: true }
const hung = { pid: 43, command: 'tar -x', isProtected: false }

function unproven(...remaining: UnkillableProcess[]): string | undefined {
  const end = { exitCode: undefined, signal: 'SIGHUP', cause: 'killed-on-order', quiet: false } as const
  return buildAttemptOutcome({ ...end, remaining }, 0).unproven
}

test('an end that is not proven names the processes that are left, and what ends them', () => {
  expect(unproven(root, hung)).toBe(
    'sleep 300 (pid 42) is still running there, and the account of the node may not end it: type `sudo kill 42` there',
  )
  expect(unproven(root, { ...root, pid: 44 })).toMatch(
    / are still running .* end them: type `sudo kill 42 44` there$/,
  )
  expect(unproven(hung)).toBe('tar -x (pid 43) is still running there, although KILL was sent')
})

test('only a variable that the user has set is named as not used, and not the mark of a short member', () => {
  expect(formatEnvOverrideNotices({ POPULI_CORES: '', POPULI_TASK_ID: '1' }, { POPULI_TASK_ID: '7' })).toBe(
    'populi: your POPULI_TASK_ID is not used, because the node sets this variable\n',
  )
})
