/** The one decision, on a folder that is a map of texts. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { mergeAppended } from '../../../../src/features/files/core/index.ts'
import {
  type HomePolicy,
  type InputPolicy,
  reconcile,
  reconcileServer,
  type ServerPolicy,
  type Versions,
} from '../../../../src/features/files/core/reconcile.ts'

type Text = string | undefined

const FOLDER = '/'
const kindOf = (text: Text) =>
  text === undefined ? undefined : text === FOLDER ? 'folder' : text === 'xy' ? 'link' : 'file'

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
      local === result
        ? 'same'
        : kindOf(result) === 'file' && result?.startsWith(`${local}`)
          ? 'beginning_of_result'
          : 'other',
    merge: () => (merged === undefined ? undefined : { addsLines: merged !== result, dropsLines: false }),
    isDatabase: () => result?.startsWith('db') === true,
    hasUnseenJournal: () => false,
  }
  return { versions, merged }
}

const text: fc.Arbitrary<Text> = fc.option(
  fc.constantFrom('', 'h\n', 'h\n1\n', 'h\n2\n', 'h\n1\n2\n', 'h\n2\n1\n', 'x', 'xy', 'db1', 'db2', FOLDER),
  { nil: undefined },
)
const rarely = fc.constantFrom(false, false, false, true)

/** A new fact does not compile without its line here. The two that are left out follow from the texts. */
const HOME_FACTS = {
  writer: fc.constantFrom(
    'user',
    'own',
    'lost_attempt',
    'later_attempt',
    'seen',
    'unseen',
    'later',
    'same_task',
    'other',
  ),
  use: fc.constantFrom('none', 'none', 'reads', 'writes'),
  isForbidden: rarely,
  isProtected: rarely,
  isConfig: rarely,
  isLive: rarely,
  isOnlyTouched: rarely,
  isLeftOut: fc.boolean(),
  isMirrored: fc.boolean(),
  isOlder: fc.boolean(),
  interrupted: fc.constantFrom(undefined, undefined, 'result', 'local'),
  isInRewrittenFolder: fc.boolean(),
  isIgnored: rarely,
  mayDefer: fc.boolean(),
  mayAppend: fc.boolean(),
  mayCountTwice: fc.boolean(),
  mayEnter: fc.boolean(),
  resemblesBase: fc.boolean(),
  wasEdited: fc.boolean(),
  deletes: fc.boolean(),
  displaces: fc.boolean(),
} satisfies Record<Exclude<keyof HomePolicy, 'target' | 'steers' | 'mayHaveGrown'>, unknown>
const VERSIONS = {
  base: text,
  local: text,
  result: text,
  database: fc.constantFrom(undefined, undefined, undefined, 'replaced', 'kept'),
  hasUnseenJournal: rarely,
}
const cases = fc.record({ ...VERSIONS, ...HOME_FACTS })
type Case = typeof cases extends fc.Arbitrary<infer One> ? One : never

function describeCase(one: Pick<Case, keyof typeof VERSIONS>, mayOverlap = false) {
  const { versions, merged } = describeVersions(one.base, one.local, one.result, mayOverlap)
  return {
    versions: { ...versions, database: one.database, hasUnseenJournal: () => one.hasUnseenJournal },
    merged,
  }
}

/** Applies the decisions as the mover does. `others` are the versions under other names. */
function applyAtHome(
  one: Case,
  mayOverlap = false,
): { local: Text; others: string[]; action: string; isTold: boolean } {
  const { base, local, result } = one
  const { versions, merged } = describeCase(one, mayOverlap)
  const policy: HomePolicy = {
    ...one,
    target: 'home',
    mayHaveGrown: base !== undefined && (local ?? '').length >= base.length,
    use: () => one.use,
    steers: () => one.isConfig && local !== result,
    isLeftOut: () => one.isLeftOut,
    mayDefer: () => one.mayDefer,
    mayEnter: () => one.mayEnter,
    resemblesBase: () => one.resemblesBase && base !== undefined,
    wasEdited: () => one.wasEdited,
  }
  const { action, notices } = reconcile(versions, policy)
  if (action === 'merge') return applyAtHome({ ...one, result: merged }, true)
  const isBeside = action === 'beside' || action === 'defer'
  const other = action === 'displace' ? local : isBeside || action === 'save' ? result : undefined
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
        one.writer === 'own' ||
        one.writer === 'seen' ||
        (one.local === one.base && one.writer !== 'later' && one.writer !== 'unseen')
      // A refusal is reported, and the final result follows a live one.
      const isExcused = one.isForbidden || one.isLive || one.result === FOLDER
      const isPointer = kindOf(one.local) === 'link' && one.writer !== 'user'
      const isGone = (isSeen && one.writer !== 'lost_attempt') || isPointer || one.local === FOLDER
      const wanted = [isExcused ? undefined : one.result, isGone ? undefined : one.local]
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
      // No journal lies beside a file that is absent.
      fc.pre(!one.hasUnseenJournal || kindOf(one.local) === 'file')
      // The final result follows a live one, and may merge what that has skipped.
      fc.pre(!one.isLive)
      const first = applyAtHome(one)
      const writer = first.local === one.local ? one.writer : 'same_task'
      const mayEnter = one.mayEnter || first.local !== one.local
      const second = applyAtHome({ ...one, local: first.local, writer, mayEnter }, true)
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
      const isBlocked =
        one.local !== undefined &&
        one.local !== FOLDER &&
        kindOf(one.local) === 'file' &&
        (one.use === 'writes' || one.isProtected)
      return (!isBlocked || local === one.local) && (others.length === 0 || isTold)
    }),
    RUNS,
  )
})

test('only `--delete` deletes a file of the user, and nothing of his is displaced after an edit', async () => {
  await fc.assert(
    fc.property(cases, (one) => {
      const { local, action } = applyAtHome({ ...one, writer: 'user', database: undefined })
      const isEdited = one.local !== one.base && !one.isLeftOut && !one.resemblesBase
      const isDeleted = kindOf(one.local) === 'file' && local === undefined
      const isSaved = one.isIgnored && one.isInRewrittenFolder && action === 'displace'
      return (one.deletes || isSaved || !isDeleted) && !(isEdited && action === 'displace')
    }),
    RUNS,
  )
})

test('an interrupted attempt replaces nothing of a later one, and only adds lines', async () => {
  await fc.assert(
    fc.property(cases, (one) => {
      fc.pre(one.local !== undefined && one.local !== FOLDER)
      const { local } = applyAtHome({ ...one, writer: 'later_attempt', interrupted: 'result' })
      return local === one.local || local === describeCase(one).merged
    }),
    RUNS,
  )
})

const INPUT_FACTS = {
  source: fc.constantFrom('after', 'own', 'earlier', 'later'),
  holder: fc.constantFrom('submission', 'after', 'own', 'other'),
  edit: fc.constantFrom(undefined, 'appended', 'rewritten'),
  isSubmittedCode: fc.boolean(),
  isResult: fc.boolean(),
  isInterrupted: rarely,
  outdatedBy: fc.constantFrom(undefined, undefined, 'rival' as const, 'successor' as const),
  changesFolder: fc.boolean(),
  deletes: fc.boolean(),
  isInRewrittenFolder: fc.boolean(),
  isIgnored: rarely,
} satisfies Record<Exclude<keyof InputPolicy, 'target'>, unknown>

test('a waiting task gets the files of `--after`, keeps its code, and loses a file of the user only to `--delete`', async () => {
  await fc.assert(
    fc.property(fc.record({ ...VERSIONS, ...INPUT_FACTS }), (one) => {
      const policy = { ...one, target: 'input', changesFolder: () => one.changesFolder } as const
      const isSkipped = reconcile(describeCase(one).versions, policy).action === 'skip'
      if (kindOf(one.result) === 'file' && one.source === 'after')
        return (
          !isSkipped ||
          one.database === 'kept' ||
          ((one.isInterrupted || one.outdatedBy !== undefined) &&
            (one.holder === 'after' || one.holder === 'own'))
        )
      if (one.database !== undefined || kindOf(one.local) !== 'file') return true
      const mustStay =
        (one.source === 'later' && one.isSubmittedCode) ||
        (one.result === undefined && !one.deletes && !one.isResult && !one.isIgnored)
      return isSkipped || !mustStay
    }),
    RUNS,
  )
})

const SERVER_FACTS = {
  isKept: fc.boolean(),
  isKnown: fc.boolean(),
  isRestored: fc.boolean(),
  wasData: fc.boolean(),
} satisfies Record<keyof ServerPolicy, unknown>

test('an update destroys nothing that the server has written', async () => {
  await fc.assert(
    fc.property(fc.record({ ...VERSIONS, ...SERVER_FACTS }), (one) => {
      const { action } = reconcileServer(describeCase(one).versions, { ...one, isKnown: () => one.isKnown })
      const isData = one.local !== undefined && one.local !== one.base
      return !isData || action !== 'take' || (one.local === FOLDER && one.result === FOLDER)
    }),
    RUNS,
  )
})

const PLAIN: Case = {
  ...{
    database: undefined,
    hasUnseenJournal: false,
    isForbidden: false,
    isLive: false,
    isOnlyTouched: false,
  },
  ...{ isOlder: false, isInRewrittenFolder: false, mayAppend: false, mayCountTwice: false, mayEnter: false },
  ...{ resemblesBase: false, wasEdited: false, displaces: true, interrupted: undefined },
  base: 'x',
  local: 'x',
  result: 'y',
  writer: 'user',
  use: 'none',
  isProtected: false,
  isConfig: false,
  isLeftOut: false,
  isIgnored: false,
  isMirrored: false,
  mayDefer: true,
  deletes: false,
}

test.each<[string, Partial<Case>, string]>([
  ['is as the command saw it', {}, 'take'],
  ['was edited', { local: 'z' }, 'beside'],
  ['was left out', { base: undefined, isLeftOut: true }, 'displace'],
  ['was left out, and is a database', { base: undefined, isLeftOut: true, result: 'db1' }, 'displace'],
  [
    'is such a database, with --keep-beside',
    { base: undefined, isLeftOut: true, result: 'db1', displaces: false },
    'beside',
  ],
  ['only looks unchanged', { local: 'z', resemblesBase: true }, 'displace'],
  ['another command has written before', { local: 'z', writer: 'other' }, 'displace'],
  ['another command has written afterwards', { local: 'z', writer: 'other', isOlder: true }, 'save'],
  ['another command has made from an edit', { local: 'z', writer: 'later', wasEdited: true }, 'beside'],
  ['is a database of another command', { local: 'db1', result: 'db2', writer: 'other' }, 'beside'],
  [
    'is a result, deleted in a rewritten folder',
    { result: undefined, writer: 'seen', isInRewrittenFolder: true },
    'displace',
  ],
  ['is a result, and was only deleted', { result: undefined, writer: 'seen' }, 'skip'],
  ["is the user's, deleted in a rewritten folder", { result: undefined, isInRewrittenFolder: true }, 'skip'],
  [
    'is ignored, deleted in a rewritten folder',
    { result: undefined, isInRewrittenFolder: true, isIgnored: true },
    'displace',
  ],
  [
    'is the same, and was edited',
    { result: undefined, isInRewrittenFolder: true, isIgnored: true, local: 'z' },
    'skip',
  ],
  ['is ignored, and was only deleted', { result: undefined, isIgnored: true }, 'skip'],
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
  ['after', 'after', ['x', 'z', 'y'], { isInterrupted: true }, 'skip'],
  ['after', 'other', ['x', 'z', 'y'], { isInterrupted: true, isResult: true }, 'take'],
  ['earlier', 'other', ['x', 'z', 'y'], { isInterrupted: true, isResult: true }, 'skip'],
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
      isResult: false,
      isInterrupted: false,
      outdatedBy: undefined,
      deletes: true,
      isInRewrittenFolder: false,
      isIgnored: false,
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
    resemblesBase: no,
  } as unknown as HomePolicy
  expect(reconcile(versions, policy)).toMatchObject({ action, notices: [] })
})
