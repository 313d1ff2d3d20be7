import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { summarize } from '../../bootstrap/ci/summary.ts'
import { IN_NO_SLICE, listSkippedFiles, NIGHTLY_FILES, ROOT } from '../slices.ts'

const SKIPS = [{ file: 'a.test.ts', test: 'needs a GPU', reason: 'There is none.' }]

test.each([
  ['a passed test', {}, '1 passed, 0 failed, 0 skipped'],
  ['a failed test', { status: 'failed', exitCode: 1 }, '0 passed, 1 failed, 0 skipped'],
  ['a stage that fails outside of its tests', { exitCode: 1 }, '1 passed, 1 failed, 0 skipped'],
  ['a listed skip', { status: 'skipped', fullName: 'it needs a GPU' }, '0 passed, 0 failed, 1 skipped'],
  ['another skip in that file', { status: 'skipped' }, '0 passed, 1 failed, 0 skipped'],
  [
    'that name in another file',
    { status: 'skipped', fullName: 'needs a GPU', file: 'b.test.ts' },
    '0 passed, 1 failed, 0 skipped',
  ],
  [
    'a nightly test of another slice',
    { status: 'skipped', tags: ['nightly'] },
    '0 passed, 0 failed, 0 skipped',
  ],
])('the last line and the exit code for %s', (_, change, last) => {
  const usual = {
    name: 'long',
    exitCode: 0,
    file: 'a.test.ts',
    fullName: 'works',
    status: 'passed',
    tags: [],
  }
  const { name, exitCode, file, ...result } = { ...usual, ...change }
  const files = [{ name: file, startTime: 0, endTime: 0, assertionResults: [result] }]
  const { lines, hasPassed } = summarize([{ name, exitCode, seconds: 1, log: '', files }], SKIPS)
  expect([lines.at(-1), hasPassed]).toEqual([last, last.includes('0 failed')])
})

test('each pattern of the nightly tests matches a file', () => {
  expect(NIGHTLY_FILES.filter((pattern) => globSync(pattern, { cwd: ROOT }).length === 0)).toEqual([])
})

test('the slices of .ci/run take each nightly file once, and a full run takes all', () => {
  const [, count] = /--count HEAD\) % (\d+)/.exec(readFileSync(join(ROOT, '.ci/run'), 'utf8')) ?? []
  const all = listSkippedFiles({ SHORT_RUN: '1' })
  const slices = Array.from({ length: Number(count) }, (_, slice) => {
    const skipped = listSkippedFiles({ SHORT_RUN: '1', SLICE: `${slice}` })
    return all.filter((file) => !skipped.includes(file))
  })
  expect(slices.filter(({ length }) => length === 0)).toEqual([])
  expect([...slices.flat(), IN_NO_SLICE].toSorted()).toEqual(all.toSorted())
  expect(listSkippedFiles({ SLICE: '1' })).toEqual([])
})
