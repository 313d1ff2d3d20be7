/** For each checker one deliberate bug that it finds soon, and the seed that showed it last (`run-quick.ts`). */

export interface QuickCase {
  readonly checker: string
  /** Name of a mutation of the catalogue. */
  readonly mutation: string
  readonly scenario: string
  readonly seed: number
}

const cases = (
  scenario: string,
  rows: readonly (readonly [string, string, number])[],
): readonly QuickCase[] => rows.map(([checker, mutation, seed]) => ({ checker, mutation, scenario, seed }))

export const QUICK_CASES: readonly QuickCase[] = [
  ...cases('authority', [
    ['election-safety', 'vote-not-written', 1],
    ['term-consent', 'no-pre-vote', 2],
    ['leader-append-only', 'leader-replaces-its-entries', 1],
    ['log-matching', 'conflicting-suffix-kept', 2],
    ['leader-completeness', 'vote-for-an-older-log', 2],
    ['state-machine-safety', 'conflicting-suffix-kept', 1],
    ['acknowledged-durable', 'follower-acknowledges-before-fsync', 2],
    ['fencing', 'lease-id-reused', 1],
    ['liveness', 'new-leader-starts-no-spans', 2],
    ['single-owner', 'granted-while-held', 1],
    ['no-early-expiry', 'new-leader-does-not-restart-spans', 1],
    ['linearizability', 'retry-executed-again', 3],
  ]),
  ...cases('membership-changes', [['configuration-safety', 'change-without-joint', 2]]),
  ...cases('expulsions', [
    ['expelled-silent', 'expelled-stays-connected', 1],
    ['expelled-leases', 'leases-of-the-expelled-stay', 7],
    ['one-mesh', 'expelled-issuers-count', 3],
    ['takeover-wait', 'no-wait-after-a-takeover', 2],
  ]),
  ...cases('tasks', [
    ['journal-first', 'said-before-its-journal-is-written', 2],
    ['one-final-result', 'result-changes-after-the-end', 2],
    ['output-kept', 'output-repeated', 5],
    ['quiet-at-end', 'cancelled-before-it-is-quiet', 1],
    ['attached-span', 'detached-at-home-without-a-lease', 5],
    ['true-result', 'every-exit-is-a-success', 2],
    ['told-tasks', 'fallback-without-a-reason', 2],
  ]),
  ...cases('households', [
    ['bound-stays', 'promise-before-it-is-on-disk', 3],
    ['work-goes-on', 'bound-task-stops', 1],
  ]),
  ...cases('schedules', [['due-times', 'last-due-time-forgotten', 1]]),
  ...cases('keepers', [['handed-once', 'refusal-not-saved', 2]]),
  ...cases('one-way', [['reconnects', 'left-member-not-dialled', 5]]),
  ...cases('legacy', [['kept-mail', 'mail-key-forgotten', 2]]),
]
