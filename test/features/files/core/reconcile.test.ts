/** The one decision, on a folder that is a map of texts. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { mergeAppended } from '../../../../src/features/files/core/index.ts'
import {
  type HomePolicy,
  type InputPolicy,
  reconcile,
  type Versions,
} from '../../../../src/features/files/core/reconcile.ts'

type Text = string | undefined

const kindOf = (text: Text) => (text === undefined ? undefined : 'file')

function describeVersions(base: Text, local: Text, result: Text, mayOverlap = false) {
  const merged =
    base && local && result?.startsWith(base)
      ? mergeAppended(local, result, base.length, mayOverlap)
      : undefined
  const versions: Versions = {
    base: kindOf(base),
    local: kindOf(local),
    result: kindOf(result),
    database: undefined,
    isLocalAsBase: () => local === base,
    relation: () =>
      local === result ? 'same' : result?.startsWith(`${local}`) ? 'beginning_of_result' : 'other',
    merge: () => (merged === undefined ? undefined : { addsLines: merged !== result, dropsLines: false }),
    isDatabase: () => result?.startsWith('db') === true,
    hasUnseenJournal: () => false,
  }
  return { versions, merged }
}

const text: fc.Arbitrary<Text> = fc.option(
  fc.constantFrom('', 'h\n', 'h\n1\n', 'h\n2\n', 'h\n1\n2\n', 'h\n2\n1\n', 'x', 'xy', 'db1', 'db2'),
  { nil: undefined },
)
const cases = fc.record({
  base: text,
  local: text,
  result: text,
  writer: fc.constantFrom('user', 'own', 'lost_attempt', 'unseen', 'later', 'same_task', 'other'),
  use: fc.constantFrom('none', 'none', 'reads', 'writes'),
  isProtected: fc.boolean(),
  isConfig: fc.boolean(),
  isLeftOut: fc.boolean(),
  isMirrored: fc.boolean(),
  mayDefer: fc.boolean(),
  deletes: fc.boolean(),
})
type Case = typeof cases extends fc.Arbitrary<infer One> ? One : never

/** Applies the decisions as the mover does. `others` are the versions under other names. */
function applyAtHome(
  one: Case,
  mayOverlap = false,
): { local: Text; others: string[]; action: string; isTold: boolean } {
  const { base, local, result } = one
  const { versions, merged } = describeVersions(base, local, result, mayOverlap)
  const policy: HomePolicy = {
    ...one,
    target: 'home',
    isForbidden: false,
    isOnlyTouched: false,
    mayCountTwice: false,
    mayAppend: one.writer === 'own',
    isLive: false,
    mayHaveGrown: base !== undefined && (local ?? '').length >= base.length,
    use: () => one.use,
    steers: () => one.isConfig && local !== result,
    isLeftOut: () => one.isLeftOut,
    mayDefer: () => one.mayDefer,
    mayEnter: () => false,
  }
  const { action, notices } = reconcile(versions, policy)
  if (action === 'merge') return applyAtHome({ ...one, result: merged }, true)
  const isBeside = action === 'beside' || action === 'defer'
  const other = action === 'displace' ? local : isBeside ? result : undefined
  const isTaken = action === 'take' || action === 'append' || action === 'displace'
  return {
    local: isTaken ? result : local,
    others: other === undefined ? [] : [other],
    action,
    isTold: isBeside || notices.length > 0,
  }
}

const hasAllLines = (whole: Text, part: string) =>
  whole !== undefined &&
  (whole.startsWith(part) || part.split(/(?<=\n)/).every((line) => whole.split(/(?<=\n)/).includes(line)))
const RUNS = { numRuns: 20_000 }

test('no result is lost, and no local version that the command has not seen', async () => {
  await fc.assert(
    fc.property(cases, (one) => {
      const { local, others } = applyAtHome(one)
      const isSeen =
        one.writer === 'own' || (one.local === one.base && one.writer !== 'later' && one.writer !== 'unseen')
      const wanted = [one.result, isSeen && one.writer !== 'lost_attempt' ? undefined : one.local]
      return wanted.every(
        (part) => part === undefined || [local, ...others].some((whole) => hasAllLines(whole, part)),
      )
    }),
    RUNS,
  )
})

test('applying a result twice changes nothing', async () => {
  await fc.assert(
    fc.property(cases, (one) => {
      const first = applyAtHome(one)
      const writer = first.local === one.local ? one.writer : 'same_task'
      const second = applyAtHome({ ...one, local: first.local, writer }, true)
      // The mover makes no second copy of a version that lies beside its file.
      return (
        second.local === first.local &&
        second.others.every((other) => first.others.some((known) => hasAllLines(known, other)))
      )
    }),
    RUNS,
  )
})

test('a file that is open for writing or protected is never touched, and each version under another name is reported', async () => {
  await fc.assert(
    fc.property(cases, (one) => {
      const { local, others, isTold } = applyAtHome(one)
      const isBlocked = one.local !== undefined && (one.use === 'writes' || one.isProtected)
      return (!isBlocked || local === one.local) && (others.length === 0 || isTold)
    }),
    RUNS,
  )
})

const PLAIN: Case = {
  base: 'x',
  local: 'x',
  result: 'y',
  writer: 'user',
  use: 'none',
  isProtected: false,
  isConfig: false,
  isLeftOut: false,
  isMirrored: false,
  mayDefer: true,
  deletes: false,
}

test.each<[string, Partial<Case>, string]>([
  ['is as the command saw it', {}, 'take'],
  ['was edited', { local: 'z' }, 'beside'],
  ['was left out', { base: undefined, isLeftOut: true }, 'displace'],
  ['was left out, and is a database', { base: undefined, isLeftOut: true, result: 'db1' }, 'beside'],
  ['was left out, and steers populi', { base: undefined, isLeftOut: true, isConfig: true }, 'beside'],
  ['is open for writing', { use: 'writes' }, 'defer'],
  ['is open for writing, and was edited', { use: 'writes', local: 'z' }, 'beside'],
  ['was deleted by the command', { result: undefined }, 'skip'],
  ['was deleted with --delete', { result: undefined, deletes: true }, 'take'],
  [
    'came with --get, and was deleted',
    { base: undefined, result: undefined, writer: 'own', isMirrored: true },
    'take',
  ],
  ['came with cp, and was deleted', { base: undefined, result: undefined, writer: 'own' }, 'skip'],
  ['came from a lost attempt', { base: undefined, writer: 'lost_attempt' }, 'displace'],
])('at home, a file that %s', (_, facts, action) => {
  expect(applyAtHome({ ...PLAIN, ...facts }).action).toBe(action)
})

test.each<[InputPolicy['source'], InputPolicy['holder'], [Text, Text, Text], Partial<InputPolicy>, string]>([
  ['after', 'submission', ['x', 'edited', 'y'], { edit: 'rewritten' }, 'take'],
  ['earlier', 'submission', ['x', 'edited', 'y'], { edit: 'rewritten' }, 'skip'],
  ['earlier', 'submission', [undefined, undefined, 'y'], { edit: 'rewritten' }, 'skip'],
  ['earlier', 'after', ['x', 'x', 'y'], {}, 'skip'],
  ['earlier', 'own', ['x', 'x', 'y'], {}, 'take'],
  ['earlier', 'own', ['x', 'x', 'y'], { buildsOnOthers: false }, 'skip'],
  ['later', 'own', ['x', 'x', 'y'], {}, 'take'],
  ['later', 'own', ['x', 'z', 'y'], {}, 'skip'],
  ['later', 'submission', [undefined, undefined, 'y'], {}, 'take'],
  ['later', 'submission', ['x', 'x', 'y'], {}, 'skip'],
  ['later', 'submission', ['x', 'x', undefined], {}, 'skip'],
  ['later', 'after', ['x', 'x', 'y'], {}, 'skip'],
  ['later', 'submission', ['db1', 'db1', 'db2'], {}, 'take'],
  ['later', 'submission', ['db0', 'db1', 'db2'], {}, 'skip'],
  ['later', 'submission', ['h\n', 'h\n', 'h\n1\n'], {}, 'merge'],
  ['later', 'other', ['h\n', 'h\n', 'h\n1\n'], { isSubmittedCode: true }, 'skip'],
])(
  'for a waiting task, a result that is %s meets a version of %s: %j %j',
  (source, holder, texts, more, action) => {
    const policy = {
      target: 'input',
      source,
      holder,
      edit: undefined,
      isSubmittedCode: false,
      buildsOnOthers: true,
      changesFolder: () => false,
    } as const
    expect(reconcile(describeVersions(...texts).versions, { ...policy, ...more }).action).toBe(action)
  },
)

test.each([
  ['other', 'take'],
  ['user', 'beside'],
] as const)('at home, a link such as `latest` that %s has made: %s', (writer, action) => {
  const versions = {
    ...describeVersions(undefined, 'run-1', 'run-2').versions,
    local: 'link',
    result: 'link',
  } as const
  const no = () => false
  const policy = {
    target: 'home',
    writer,
    use: () => 'none',
    steers: no,
    isLeftOut: no,
  } as unknown as HomePolicy
  expect(reconcile(versions, policy)).toMatchObject({ action, notices: [] })
})
