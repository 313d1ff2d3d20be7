import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { isAtOrBelow, LIMITS } from '../../../src/base/index.ts'
import {
  INPUT_LEVELS,
  type InputFacts,
  type InputRow,
  listTravellingPaths,
  planInputs,
  WAYS,
} from '../../../src/features/inputs/core/plan.ts'
import {
  findPlanHint,
  listPlanNotices,
  orderQuestion,
  parseRowNumbers,
  renderPlan,
  renderQuestion,
} from '../../../src/features/inputs/core/render.ts'

const maybe = <T>(values: fc.Arbitrary<T>) => fc.option(values, { nil: undefined, freq: 2 })
const NAMES = ['data', 'data/a', 'data/a/b', 'ckpt', '.env', 'x:y', 'runs']
const PLACE = { folder: '/h/p', cwd: '/h/p', home: '/h' }

const paths = fc.uniqueArray(
  fc
    .record({
      kind: fc.constantFrom('ignored', 'link', 'outside'),
      name: fc.constantFrom(...NAMES),
      type: fc.constantFrom('file', 'folder', 'absent'),
      target: maybe(fc.constant('/mnt/t')),
      bytes: fc.constantFrom(0, 9, LIMITS.smallInputBytesMax, LIMITS.smallInputBytesMax + 1),
      files: fc.constantFrom(1, LIMITS.smallInputFilesMax),
      isPartial: fc.boolean(),
      holds: maybe(fc.constantFrom('objects', 'links', 'checkpoints')),
      hasResults: fc.boolean(),
      hasExcluded: fc.boolean(),
      refusal: fc.constantFrom(undefined, undefined, undefined, 'it is hidden'),
      namedBy: maybe(fc.constant('t.py')),
      isTyped: fc.boolean(),
      isNear: fc.boolean(),
      needsMount: fc.boolean(),
    })
    .map(({ name, ...rest }) => ({
      ...rest,
      path: rest.kind === 'outside' ? `/h/${name}` : name,
    })),
  { selector: ({ path }) => path, maxLength: 10 },
)

const variables = fc.uniqueArray(
  fc
    .record({
      name: fc.constantFrom('LR', 'WANDB_MODE', 'PYTHONPATH', 'DATA_DIR', 'HF_TOKEN'),
      value: fc.constantFrom('v4lue', '/h/data', '/h/p/lib:/h/runs', '~/ckpt'),
      kind: fc.constantFrom('ordinary', 'ambiguous', 'token', 'localhost'),
    })
    .filter(({ kind, value }) => kind !== 'ambiguous' || !value.includes('/')),
  { selector: ({ name }) => name },
)

/** Any rows may have any answers, also those that an earlier state of the folder has got. */
const facts: fc.Arbitrary<InputFacts> = fc
  .record({
    level: fc.constantFrom(undefined, ...INPUT_LEVELS),
    isForUntrusted: fc.constantFrom(false, false, false, true),
    repository: maybe(fc.constant('/h/p')),
    claimed: fc.subarray(NAMES, { maxLength: 2 }),
    survey: fc.record({
      paths,
      ownPaths: fc.subarray([{ path: '/h/p/data', namedBy: 't.py', isInHome: true }]),
      terms: fc
        .subarray(['LR', 'wandb', 'transformers', 'HF_TOKEN'])
        .map((terms) => Object.fromEntries(terms.map((term) => [term, 't.py']))),
    }),
    variables,
    logins: fc.subarray([{ name: 'W&B login', packages: ['wandb'] }]),
    given: fc.array(maybe(fc.constantFrom(...WAYS))),
  })
  .map(({ given, ...rest }) => {
    const bare = { ...PLACE, ...rest, answers: {} }
    const answers = planInputs(bare).flatMap(({ key }, at) => (given[at] ? [[key, given[at]]] : []))
    return { ...bare, answers: Object.fromEntries(answers) }
  })

const holdsForAll = (check: (facts: InputFacts, rows: InputRow[]) => void) =>
  fc.assert(
    fc.property(facts, (one) => check(one, planInputs(one))),
    { seed: 116, numRuns: 1500 },
  )

const listGoing = (rows: readonly InputRow[]) => rows.filter(({ way }) => way !== 'stays')

/** Without the outside paths that only go as a part of a folder. */
const listLeaving = (rows: readonly InputRow[]) => [
  ...listGoing(rows).filter(({ kind }) => kind !== 'outside'),
  ...listTravellingPaths(rows).filter(({ kind }) => kind === 'outside'),
]

test('nothing goes without an answer, with the level git, or to an untrusted worker', () =>
  holdsForAll(({ level, isForUntrusted }, rows) => {
    if (level === undefined || level === 'git' || isForUntrusted) expect(listGoing(rows)).toEqual([])
  }))

test('what a cloned project can name leaves only with an answer about it, and a refused path never', () =>
  holdsForAll(({ level, answers }, rows) => {
    for (const { found } of listGoing(rows)) expect(found?.refusal).toBeUndefined()
    for (const { kind, found, key, way } of listLeaving(rows)) {
      const isForeign = kind === 'link' || found?.holds === 'links' || (kind === 'outside' && !found?.isTyped)
      if (isForeign || way === 'secret') expect(level === 'all' || key in answers).toBe(true)
    }
  }))

test('"no" holds, and an answered row is not asked again', () =>
  holdsForAll(({ level, answers }, rows) => {
    for (const { key, way, isOpen } of rows) {
      if (answers[key] === 'stays') expect(way).toBe('stays')
      if (level !== undefined && key in answers) expect(isOpen).toBe(false)
    }
  }))

test('Enter gives what `--inputs all` gives, and leaves no question', () =>
  holdsForAll((one) => {
    const open = planInputs({ ...one, level: 'project' }).filter(({ isOpen }) => isOpen)
    const usual = open.map(({ key, offer, isPreselected }) => [key, isPreselected ? offer : 'stays'])
    const answers = { ...one.answers, ...Object.fromEntries(usual) }
    const summarize = (rows: InputRow[]) =>
      rows.map(({ key, way, isOpen, value }) => ({ key, way, isOpen, value }))
    expect(summarize(planInputs({ ...one, level: 'project', answers }))).toEqual(
      summarize(planInputs({ ...one, level: 'all' })),
    )
  }))

test('what is uploaded without a question about it is small, also together', () =>
  holdsForAll((one) => {
    const going = listLeaving(planInputs({ ...one, level: 'project', answers: {} })).flatMap(
      ({ found }) => found ?? [],
    )
    expect(going.filter(({ isPartial, bytes }) => isPartial || bytes > LIMITS.smallInputBytesMax)).toEqual([])
    expect(going.reduce((sum, { bytes }) => sum + bytes, 0)).toBeLessThanOrEqual(LIMITS.namedInputBytesMax)
  }))

test('a data set is a folder that hides nothing that an option names, and has nothing that must stay', () =>
  holdsForAll(({ claimed }, rows) => {
    for (const { name, found } of rows.filter(({ way }) => way === 'dataset')) {
      expect(found).toMatchObject({ type: 'folder', hasExcluded: false })
      expect(claimed.filter((one) => isAtOrBelow(one, name))).toEqual([])
    }
  }))

test('every path that goes is in one that travels, with its mount, and no data set has another in it', () =>
  holdsForAll((_, rows) => {
    const all = listTravellingPaths(rows)
    for (const { name, found } of listGoing(rows).filter(({ found }) => found)) {
      const outer = all.filter((one) => isAtOrBelow(name, one.name))
      expect(outer.some(({ needsMount }) => needsMount || !found?.needsMount)).toBe(true)
    }
    for (const { name } of all.filter(({ way }) => way === 'dataset'))
      expect(all.filter((one) => isAtOrBelow(one.name, name))).toHaveLength(1)
  }))

test('a path in an accepted folder is not asked for, unless a link leads elsewhere', () => {
  const found = (path: string, target?: string) =>
    ({ kind: 'outside', path, target, type: 'folder', bytes: 1, files: 1, isPartial: false }) as const
  const paths = [found('/h/runs'), found('/h/runs/a'), found('/h/runs/b', '/mnt/b')]
  const rows = planInputs({
    ...{ ...PLACE, level: 'project', answers: { 'outside\0/h/runs': 'upload' }, isForUntrusted: false },
    ...{ repository: undefined, claimed: [], variables: [], logins: [] },
    survey: { paths, terms: {}, ownPaths: [] },
  })
  expect(rows.filter(({ isOpen }) => isOpen).map(({ name }) => name)).toEqual(['/h/runs/b'])
})

test('a token goes only as a secret, an address of this machine never, and no variable names a path that stays', () =>
  holdsForAll(({ variables }, rows) => {
    const stay = rows.filter(
      (row) => row.found && !listGoing(rows).some(({ name }) => isAtOrBelow(row.name, name)),
    )
    for (const { name, way, value = '' } of listGoing(rows).filter(({ kind }) => kind === 'variable')) {
      const kinds = way === 'secret' ? ['token'] : ['ordinary', 'ambiguous']
      expect(kinds).toContain(variables.find((one) => one.name === name)?.kind)
      if (way === 'variable')
        expect(stay.filter((row) => value.replace('~', '/h').split(':').includes(row.name))).toEqual([])
    }
  }))

test('what the project names and a missing answer holds back is named, and no text has a value', () =>
  holdsForAll((one, rows) => {
    const notices = listPlanNotices(rows, one, [])
    const missed = rows.filter((row) => row.isOpen && row.namedBy && row.isPreselected)
    expect(notices.some(({ code }) => code === 'inputs.undecided')).toBe(missed.length > 0)
    const question = renderQuestion(rows, new Set(rows), one, { columns: 80, showsAll: true })
    expect(JSON.stringify([notices, question, renderPlan(rows, one)])).not.toContain('v4lue')
  }))

const planPaths = (all: readonly object[], level?: 'project') =>
  planInputs({
    ...{ ...PLACE, level, answers: {}, isForUntrusted: false, repository: undefined, claimed: [] },
    ...{ variables: [], logins: [] },
    survey: {
      ownPaths: [],
      terms: {},
      paths: all.map((one) => ({
        kind: 'ignored',
        path: '',
        type: 'folder',
        bytes: 9,
        files: 1,
        isPartial: false,
        ...one,
      })),
    },
  })

test.each([
  [{ namedBy: 't.py' }, 'dataset', true],
  [{}, 'dataset', false],
  [{ namedBy: 't.py', hasResults: true }, 'dataset', false],
  [{ namedBy: 't.py', holds: 'checkpoints' }, 'upload', true],
  [{ namedBy: 't.py', type: 'file' }, 'upload', true],
])('a large path with %j is offered as %s, and preselected: %s', (more, offer, isPreselected) => {
  expect(planPaths([{ path: 'data', bytes: 1e9, ...more }], 'project')).toMatchObject([
    { offer, isPreselected, isOpen: true },
  ])
})

test('a question of 300 rows fits a terminal, and shows all that would leave from outside', () => {
  const inside = Array.from({ length: 280 }, (_, at) => ({
    path: `runs/${'long-'.repeat(at % 9)}${at}`,
    bytes: 1e9,
  }))
  const outside = Array.from({ length: 20 }, (_, at) => ({
    kind: 'outside',
    path: `/h/d${at}`,
    namedBy: 'c'.repeat(90),
  }))
  const rows = orderQuestion(planPaths([...inside, ...outside], 'project'))
  const selected = new Set(rows.filter(({ isPreselected }) => isPreselected))
  const lines = renderQuestion(rows, selected, PLACE, { columns: 80, showsAll: false })
  expect(lines.filter((line) => line.includes('[x] ~/d'))).toHaveLength(20)
  expect(lines.slice(20)).toEqual(['  and 280 more, none selected; type "list" to see them'])
  expect(lines.filter((line) => line.length >= 80)).toEqual([])
})

test.each([
  ['2', [1]],
  [' 1, 3 - 4 1', [0, 2, 3]],
  ...['0', '5', '3-2', 'x', '1.'].map((text) => [text, undefined] as const),
] as const)('the answer "%s" to four rows changes %j', (text, expected) => {
  expect(parseRowNumbers(text, 4)).toEqual(expected)
})

test.each([
  ["No such file or directory: 'data/a.csv'", 'data stays here; `--with data` passes it'],
  ["No such file or directory: '/home/w/sets/a'", '~/sets stays here; `--with ~/sets` passes it'],
  ["No module named 'pkg.version'", 'pkg/version.py stays here; `--with pkg/version.py` passes it'],
  ['data/a and ../sets', 'data stays here; `--inputs all` passes it'],
  ['metadata is wrong', undefined],
])('the hint after "%s" is: %s', (errors, hint) => {
  const rows = planPaths([{ path: 'data' }, { path: 'pkg/version.py' }, { kind: 'outside', path: '/h/sets' }])
  expect(findPlanHint(rows, PLACE, errors)).toBe(hint)
})

test.each([
  ["No module named 'helper'", '$PYTHONPATH stays here; `--inputs all` passes it'],
  ['The source directory "/h" does not exist', undefined],
  ['The source directory "/h/r" does not exist', '~/r stays here; `--inputs all` passes it'],
])('without an answer, the hint after "%s" in a subfolder is: %s', (errors, hint) => {
  const place = { folder: '/h/r/src', cwd: '/h/r/src', home: '/h' }
  const rows = planInputs({
    ...{ ...place, level: undefined, answers: {}, isForUntrusted: false, repository: '/h/r', claimed: [] },
    ...{ survey: { paths: [], terms: {}, ownPaths: [] }, logins: [] },
    variables: [{ name: 'PYTHONPATH', value: '/h/r/src/lib', kind: 'ordinary' }],
  })
  expect(findPlanHint(rows, place, errors)).toBe(hint)
})
