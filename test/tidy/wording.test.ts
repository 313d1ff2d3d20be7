import { homedir } from 'node:os'
import { describe, expect, test } from 'vitest'
import { ROOT, repositoryFiles, sample } from './repository.ts'
import { checkCode, checkPortable } from './wording.ts'

/** Where this repository and its owner live. Only in CI, because a newcomer may have a path that an example has too. */
const PLACES = process.env['CI'] === 'true' ? [ROOT, homedir()].filter((place) => place !== '/') : []

test('the code goes around no type, throws coded errors, and leaves no notes; every test runs', () => {
  expect(checkCode(repositoryFiles())).toEqual([])
})

test('no file names a path of one machine or a package registry', () => {
  expect(checkPortable(repositoryFiles(), PLACES)).toEqual([])
})

describe('the rule about code finds', () => {
  test.each([
    ['a compiler directive', '// @ts-' + 'ignore'],
    ['a bare error', "throw new Error('x')"],
    ['a bare type error', "throw new TypeError('x')"],
    ['a note', '// TO' + 'DO: later'],
    ['another note', '/* FIX' + 'ME */'],
    ['a comment without a subject', '  /** ' + 'Of all leases. */'],
    ['a document that is not here', '// as in design ' + '§7'],
  ])('%s', (_, text) => {
    for (const path of ['src/raft/x.ts', 'bootstrap/x.ts', 'simulations/x.ts'])
      expect(checkCode(sample({ [path]: `f()\n${text}` }))).toEqual([expect.stringContaining(`${path}:2: `)])
  })

  test.each(['// Version 0.1 wrote none.', '// Missing before 0.7.0.', "since: '0.4'"])(
    'a past version outside the migrations: %s',
    (text) => {
      expect(checkCode(sample({ 'src/task/x.ts': text }))).toHaveLength(1)
      expect(checkCode(sample({ 'src/features/migrations/x.ts': text }))).toEqual([])
    },
  )

  test('a test that is to come or must fail', () => {
    const text = "test.todo('x')\n  it.fails('x', f)\ntest('x', f)"
    expect(checkCode(sample({ 'test/raft/x.test.ts': text }))).toHaveLength(2)
  })

  test('nothing in a coded error or in a rethrown one', () => {
    const text = "throw new CodedError('internal')\nthrow error"
    expect(checkCode(sample({ 'src/raft/x.ts': text }))).toEqual([])
  })
})

describe('the rule about places finds', () => {
  test.each([
    ['the folder of the repository', 'cd /builds/mesh/src'],
    ['another file of it', '(/builds/mesh/docs)'],
    ['the home of the writer', '"/homes/ada/.config"'],
    ['a registry', `https://${'registry'}.npmjs.org/zod`],
    ['a registry setting', `${'registry'}=http://localhost`],
  ])('%s', (_, text) => {
    const files = sample({ 'docs/x.md': `# x\n${text}` })
    expect(checkPortable(files, ['/builds/mesh', '/homes/ada'])).toEqual([
      expect.stringContaining('docs/x.md:2: '),
    ])
  })

  test('an address in the lock file', () => {
    const lock = sample({ 'package-lock.json': '"resolved": "https://example.org/zod.tgz"' })
    expect(checkPortable(lock, [])).toEqual([expect.stringContaining('package-lock.json:1: ')])
  })

  test('nothing in a path that only looks like one', () => {
    const files = sample({
      'docs/x.md': 'a/builds/mesh ./builds/mesh ~/builds/mesh /builds/mesh-x/y /homes/eve/x',
    })
    expect(checkPortable(files, ['/builds/mesh', '/homes/ada'])).toEqual([])
  })
})
