import { describe, expect, test } from 'vitest'
import { importsOf, resolve } from './imports.ts'
import { checkLayering } from './layering.ts'
import { repositoryFiles, sample } from './repository.ts'

const check = (path: string, text: string) => checkLayering(sample({ [path]: text }))

test('imports follow the layers, siblings stay apart, other rooms are entered through their index', () => {
  expect(checkLayering(repositoryFiles())).toEqual([])
})

test('the command line starts without the code of a node, and without the parser of its settings', () => {
  const files = new Map(repositoryFiles().map((file) => [file.path, file]))
  const loaded = new Set(['src/cli/program.ts'])
  for (const path of loaded)
    for (const { specifier, names, isOfTypes } of importsOf(files.get(path) ?? { path, text: '' }))
      if (!isOfTypes && !names.includes('*')) loaded.add(resolve(path, specifier) ?? specifier)
  const heavy =
    /^src\/(features\/\w+\/(node|process|http)|node\/(mesh|config|identity)|store|exec|raft)\/|libp2p|koffi/
  expect([...loaded].filter((path) => heavy.test(path))).toEqual([])
})

test('only os, gpu and the unit of the service know /proc, /sys and koffi', () => {
  const isAllowed = /^src\/(os\/|gpu\/|cli\/service\/unit\.ts)/
  const knowing = repositoryFiles().filter(
    ({ path, text }) => /^src\/.*\.tsx?$/.test(path) && /\/proc\b|\/sys\b|koffi/.test(text),
  )
  expect(knowing.map(({ path }) => path).filter((path) => !isAllowed.test(path))).toEqual([])
})

test('a pure room that takes a module of Node.js without an import is found', () => {
  const text = "const { run } = process.getBuiltinModule('node:vm')"
  expect(check('src/raft/x.ts', text)).toEqual(['src/raft/x.ts:1: a pure room may not take node:vm'])
  expect(check('src/store/x.ts', text)).toEqual([])
})

describe('the rule finds', () => {
  test.each([
    ['a core that imports another core', 'src/raft/x.ts', '../task/index.ts', 'raft may not import task'],
    ['a core that imports an adapter', 'src/raft/x.ts', '../store/index.ts', 'raft may not import store'],
    [
      'an adapter that imports another adapter',
      'src/net/x.ts',
      '../store/index.ts',
      'net may not import store',
    ],
    ['base that imports a room', 'src/base/x.ts', '../raft/index.ts', 'base may not import raft'],
    ['node that imports cli', 'src/node/worker/x.ts', '../../cli/index.ts', 'node may not import cli'],
    [
      'a folder of node that imports a later one',
      'src/node/worker/x.ts',
      '../submitter/x.ts',
      'node/worker may not import node/submitter',
    ],
    [
      'a folder of node that imports what composes it',
      'src/node/worker/x.ts',
      '../start-node.ts',
      'node/worker may not import node/',
    ],
    [
      'a folder of node without a place',
      'src/node/a/x.ts',
      '../worker/x.ts',
      'folder node/a has no place in the order',
    ],
    ['an import past the index', 'src/raft/x.ts', '../base/ids.ts', 'src/base/ids.ts is not an index.ts'],
    [
      'an import past the index from outside of src',
      'bootstrap/demo/x.ts',
      '../../src/node/node.ts',
      'src/node/node.ts is not an index.ts',
    ],
    [
      'src that imports simulations',
      'src/raft/x.ts',
      '../../simulations/index.ts',
      'src may not import simulations',
    ],
    ['src that imports test', 'src/raft/x.ts', '../../test/raft/x.ts', 'src may not import test'],
    [
      'src that imports bootstrap',
      'src/cli/x.ts',
      '../../bootstrap/index.ts',
      'src may not import bootstrap',
    ],
    ['bootstrap that imports test', 'bootstrap/x.ts', '../test/x.ts', 'bootstrap may not import test'],
    [
      'the core that imports a feature',
      'src/node/x.ts',
      '../features/files/spec.ts',
      'the core may import only the list',
    ],
    [
      'a command of the core that imports the list',
      'src/cli/x.ts',
      '../features/index.ts',
      'the core may import only the list',
    ],
    [
      'the program that imports past the list',
      'src/cli/program.ts',
      '../features/files/index.ts',
      'the core may import only the list',
    ],
    [
      'a feature that imports the list',
      'src/features/a/x.ts',
      '../index.ts',
      'a feature may not import the list',
    ],
    [
      'a feature that reaches into another',
      'src/features/a/x.ts',
      '../b/cli/y.ts',
      'src/features/b/cli/y.ts is not an index.ts',
    ],
    [
      'the pure core of a feature that imports an adapter',
      'src/features/a/core/x.ts',
      '../../../os/index.ts',
      'a pure core may not import os',
    ],
    ['a room that imports the library entry', 'src/cli/x.ts', '../index.ts', 'nothing in src may import'],
  ])('%s', (_, path, specifier, finding) => {
    for (const text of [
      `import { a } from '${specifier}'`,
      `export { a } from '${specifier}'`,
      `import type { A } from '${specifier}'`,
      `export const a = await import('${specifier}')`,
      `export type A = import('${specifier}').A`,
    ])
      expect(check(path, text), text).toEqual([expect.stringContaining(`${path}:1: ${finding}`)])
  })

  test('a package in a core that does more than decide', () => {
    for (const specifier of ['node:fs', 'node:crypto', 'level', 'cborg', '@libp2p/interface'])
      expect(check('src/authority/x.ts', `import type { x } from '${specifier}'`)).toEqual([
        `src/authority/x.ts:1: a pure room may not import ${specifier}`,
      ])
  })

  test('an import of the HTTP modules of Node that is more than types', () => {
    for (const names of ['{ createServer }', '{ type Server }', 'http', '* as http'])
      expect(check('src/node/x.ts', `\nimport ${names} from 'node:https'`)).toEqual([
        "src/node/x.ts:2: process.getBuiltinModule('node:https') costs 12 MiB less",
      ])
  })

  test('a command of a feature that loads its node at once', () => {
    expect(check('src/features/a/cli/x.ts', "import { a } from '../node/y.ts'")).toHaveLength(1)
    expect(check('src/features/a/cli/x.ts', "const { a } = await import('../node/y.ts')")).toEqual([])
  })

  test('a room that no layer names', () => {
    expect(check('src/utils/x.ts', 'export const a = 1')).toEqual([
      'src/utils/x.ts:1: room utils has no place in the layers',
    ])
  })
})

test('the rule lets pass what the design allows', () => {
  const allowed = {
    'src/raft/x.ts': `import { a } from '../base/index.ts'\nimport { b } from './y.ts'\nimport { z } from 'zod'`,
    'src/base/clock.ts': `import { uptime } from 'node:os'`,
    'src/http/x.ts': `import type { Server } from 'node:http'\nimport { connect } from 'node:net'`,
    'src/store/x.ts': `import { a } from '../raft/index.ts'`,
    'src/node/control/x.ts': `import { a } from '../config/y.ts'\nimport { b } from '../../net/index.ts'`,
    'src/cli/x.ts': `import { a } from '../node/index.ts'\nimport { b } from '../node/control/index.ts'`,
    'src/index.ts': `export { a } from './node/index.ts'`,
    'bootstrap/demo/x.ts': `import { a } from '../../src/cli/index.ts'`,
    'simulations/x.ts': `import { a } from '../src/raft/index.ts'`,
    'test/raft/x.test.ts': `import { a } from '../../src/raft/log.ts'`,
  }
  expect(checkLayering(sample(allowed))).toEqual([])
})
