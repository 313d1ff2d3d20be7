import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { launcher } from '../../bootstrap/release/launcher.ts'
import { guardianEnvironment } from '../../src/exec/markers.ts'

const textOf = (path: string): string => readFileSync(join(import.meta.dirname, '../..', path), 'utf8')

const LINE = /^#!\/usr\/bin\/env -S (?<variables>.+) node (?<flags>.+)\n/
const { variables = '', flags = '' } = LINE.exec(textOf('src/cli/main.ts'))?.groups ?? {}

test('what the first line of the program asks of Node, scripts and demo ask, too', () => {
  expect(flags).toMatch(/^(--[a-z-]+(=\d+)? )+--$/)
  expect(textOf('package.json')).toContain(`${variables} node ${flags} src/cli/main.ts`)
  const list = flags.replaceAll(/\S+/g, "'$&'").replaceAll(' ', ', ')
  expect(textOf('bootstrap/testbeds/demo-node.ts')).toContain(`const NODE_FLAGS = [${list}]`)
  const pairs = variables.replaceAll(/(\w+)=(\d+)/g, "$1: '$2'").replaceAll("' ", "', ")
  expect(textOf('bootstrap/testbeds/demo-node.ts')).toContain(`const MEMORY = { ${pairs} }`)
})

test('what it asks of the memory is for the node alone; a command keeps what its user has set', () => {
  const ours = Object.fromEntries(variables.split(' ').map((pair) => pair.split('=')))
  expect(Object.keys(ours)).toHaveLength(2)
  expect(guardianEnvironment({ ...ours, PATH: '/bin' }, 'owner')).toEqual({
    PATH: '/bin',
    POPULI_EXECUTION_OWNER: 'owner',
    SPT_NOENV: '1',
  })
  const others = { MALLOC_ARENA_MAX: '2', MALLOC_TRIM_THRESHOLD_: '0' }
  expect(guardianEnvironment(others, 'owner')).toMatchObject(others)
})

test("the launcher of a release ends the options of Node, which would otherwise read a task's `--env-file`", () => {
  expect(launcher(textOf('src/cli/main.ts'))).toContain(' -- "$folder/dist/cli/main.js"')
})
