import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { EVENT_TYPES } from '../../src/base/event-types.ts'
import { LIMITS, listRegisteredErrors } from '../../src/base/index.ts'
import {
  checkCodesUsed,
  checkDependencies,
  checkLimitsUsed,
  checkModuleIndexes,
  type Manifest,
} from './registries.ts'
import { ROOT, repositoryFiles, sample } from './repository.ts'

const read = (path: string) => readFileSync(join(ROOT, path), 'utf8')

test('every error code is used', () => {
  const codes = listRegisteredErrors().map(([code]) => code)
  const files = repositoryFiles().filter(({ path }) => !path.startsWith('src/base/errors-of/'))
  expect(checkCodesUsed(codes, 'src/base/error-registry.ts', files)).toEqual([])
})

test('every limit is read', () => {
  expect(checkLimitsUsed(Object.keys(LIMITS), 'src/base/limits.ts', repositoryFiles())).toEqual([])
})

test('every type of event is recorded', () => {
  // What the CLI says about a type does not make it happen.
  const files = repositoryFiles().filter(({ path }) => !path.startsWith('src/cli/'))
  expect(checkCodesUsed(Object.keys(EVENT_TYPES), 'src/base/event-types.ts', files)).toEqual([])
})

test('every room has an index that says what it is for', () => {
  expect(checkModuleIndexes(repositoryFiles())).toEqual([])
})

test('every dependency is exact, explained and used', () => {
  const manifest: Manifest = JSON.parse(read('package.json'))
  const page = read('docs/internals/dependencies.md')
  expect(checkDependencies(manifest, page, repositoryFiles())).toEqual([])
})

describe('the rules find', () => {
  test('a code and a limit that only their registry and the tests know', () => {
    const files = sample({
      'src/base/registry.ts': "const R = { 'a.used': 1, 'a.dead': 2, 'a.said': 3 }; LIMITS.dead",
      'src/net/x.ts': "throw new CodedError('a.used') // a.dead, a.said\nuse(LIMITS.used)",
      'src/net/y.ts': 'f(`a.said`)',
      'test/net/x.test.ts': "expect('a.dead'); LIMITS.dead",
    })
    expect(checkCodesUsed(['a.used', 'a.dead', 'a.said'], 'src/base/registry.ts', files)).toEqual([
      'src/base/registry.ts: nothing in src uses a.dead',
    ])
    expect(checkLimitsUsed(['used', 'dead'], 'src/base/registry.ts', files)).toEqual([
      'src/base/registry.ts: nothing in src reads dead',
    ])
  })

  test('a room without an index and one whose index says nothing', () => {
    const files = sample({
      'src/raft/core.ts': '',
      'src/net/index.ts': "export { a } from './a.ts'",
      'src/store/index.ts': "/** store: keeps what must survive. */\nexport { a } from './a.ts'",
    })
    expect(checkModuleIndexes(files)).toEqual([
      'src/raft/index.ts: missing',
      'src/net/index.ts: does not begin with what the room is for',
    ])
  })

  test.each<[string, Partial<Manifest>, string, string]>([
    [
      'a range',
      { dependencies: { zod: '^4.0.0' } },
      '| `zod` | x |',
      'package.json: zod ^4.0.0 is no exact version',
    ],
    [
      'a tag',
      { dependencies: { zod: 'latest' } },
      '| `zod` | x |',
      'package.json: zod latest is no exact version',
    ],
    [
      'no explanation',
      { dependencies: { zod: '4.0.0' } },
      '',
      'docs/internals/dependencies.md: no line for zod',
    ],
    [
      'an explanation of nothing',
      { dependencies: { zod: '4.0.0' } },
      '| `zod` | x |\n## To build and test\n| `yup` | x |',
      'docs/internals/dependencies.md: yup is no dependency',
    ],
    [
      'a package that the program does not need',
      { devDependencies: { zod: '4.0.0', pino: '1.0.0' } },
      '| `zod` | x |\n| `pino` | x |\n## To build and test\n',
      'docs/internals/dependencies.md: the program does not need pino',
    ],
    [
      'a package of the tools in the program',
      { devDependencies: { zod: '4.0.0' } },
      '| x | y |\n## To build and test\n| `zod` | x |',
      'docs/internals/dependencies.md: the program imports zod, which its table does not list',
    ],
  ])('%s', (_, partial, page, finding) => {
    const files = sample({ 'src/base/x.ts': "import { z } from 'zod/v4'\nimport 'node:fs'" })
    const manifest = { dependencies: {}, devDependencies: {}, ...partial }
    expect(checkDependencies(manifest, page, files)).toEqual([finding])
  })

  test('a package that only a test imports and nothing declares', () => {
    const files = sample({ 'test/base/x.test.ts': "import * as fc from 'fast-check'" })
    expect(checkDependencies({ dependencies: {}, devDependencies: {} }, '', files)).toEqual([
      'package.json: fast-check is missing',
    ])
  })
})

test('a package that is installed beside the program needs no import', () => {
  const manifest = { dependencies: { pino: '1.0.0' }, devDependencies: {} }
  const page = '| `pino` | the native part of another one |'
  expect(checkDependencies(manifest, page, [])).toEqual([])
})
