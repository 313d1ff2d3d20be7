import { execFileSync } from 'node:child_process'
import { appendFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { Project } from '../../../bootstrap/drill/files/project.ts'

const TOKEN = '98'
const WITH_TOKEN = { ...process.env, POPULI_FENCING_TOKEN: TOKEN }

let root: string
let project: Project
let author: string

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'populi-test-'))
  project = new Project(join(root, 'thesis'), 7, join(root, 'displaced'))
  author = run()
  // As the results are downloaded: a file of the user that was not uploaded is displaced.
  mkdirSync(join(root, 'displaced/4711/runs'), { recursive: true })
  writeFileSync(join(root, 'displaced/4711/runs/own'), 'mine\n')
})

afterEach(() => rmSync(root, { recursive: true }))

const run = (): string =>
  execFileSync('bash', ['-c', `${project.work}\nprintf %s "$me"`], {
    cwd: project.folder,
    env: WITH_TOKEN,
  }).toString()

test('a folder with the results of one execution is right', () => {
  expect(author).toMatch(/^98\.\d+$/)
  expect(project.problems([author])).toEqual([])
})

test.each([
  ['the results of an execution that did not end', () => project.problems([]), /not those of an execution/],
  [
    'results of two executions',
    () => {
      writeFileSync(join(project.folder, 'runs/7/3'), '99.1\n')
      return project.problems([author])
    },
    /^runs\/7\/3 is/,
  ],
  [
    'changes of two executions in one file',
    () => {
      appendFileSync(join(project.folder, 'notes.log'), '99.1\n')
      return project.problems([author])
    },
    /^notes\.log is/,
  ],
  [
    'a lost file of the user',
    () => {
      rmSync(join(project.folder, 'data/0/0'))
      return project.problems([author])
    },
    /^data\/0\/0 is missing/,
  ],
  [
    'what a transfer has left',
    () => {
      writeFileSync(join(project.folder, '.populi'), '')
      return project.problems([author])
    },
    /^\.populi is left/,
  ],
])('%s: this is found', (_, spoil, problem) => {
  expect(spoil()).toEqual([expect.stringMatching(problem)])
})
