/**
 * Every setting has a test in which it changes what a composed node does, because a unit test also passes when the node
 * ignores the setting. Add such a test to `test/settings`, with the key in backticks in its title.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { FEATURES } from '../../src/features/index.ts'
import { allSettings } from '../../src/node/config/index.ts'
import { ROOT } from './repository.ts'

/** Settings whose effect a test in `test/e2e` asserts. */
const TESTED_END_TO_END: Readonly<Record<string, readonly [file: string, partOfTitle: string]>> = {
  'containers.engine': ['containers.test.ts', 'a machine without an engine'],
  'facade.bootstrapExpiresUnixMs': ['legacy/cases/bootstrap.ts', 'an expired bootstrap token is refused'],
  'facade.messagesMax': ['legacy/cases/inventory.ts', 'of five messages three are kept'],
  'facade.resultVerifyKey': ['legacy/cases/inventory.ts', 'a correctly signed result is accepted'],
  'facade.scopeId': ['legacy/cases/registry.ts', 'requires exactly the right scope'],
  'facade.staleAfterMs': ['legacy/cases/inventory.ts', 'stops sending heartbeats leaves the list'],
  'facade.workAgent': ['legacy/bridge.test.ts', 'a task is executed once'],
  'facade.workCommand': ['legacy/bridge.test.ts', 'a task is executed once'],
  'models.memory': ['started-models.test.ts', 'servers without a GPU replace each other'],
  'models.start': ['started-models.test.ts', 'servers without a GPU replace each other'],
  'node.privateTasks': ['anywhere.test.ts', 'private tasks are hidden'],
}

const KEYS = Object.values(allSettings(FEATURES)).map(({ key }) => key)

function readTitles(path: string): string[] {
  const tests = readFileSync(join(ROOT, path), 'utf8').matchAll(
    /^ *(?:it|test)(?:\.each\(.*?\))?\(\s*(['"])(.*?)\1/gm,
  )
  return Array.from(tests, ([, , title = '']) => title)
}

test('every setting has a test on a composed node', () => {
  const subjects = readFileSync(join(ROOT, 'test/settings/all.test.ts'), 'utf8').matchAll(/import\('(.*?)'/g)
  const titles = [...subjects].flatMap(([, file]) => readTitles(`test/settings/${file}`)).join('\n')
  const untested = KEYS.filter((key) => !titles.includes(`\`${key}\``) && !(key in TESTED_END_TO_END))
  expect(untested, 'no test title in test/settings names these settings').toEqual([])
})

test('the table names only settings and tests that exist', () => {
  const stale = Object.entries(TESTED_END_TO_END).filter(
    ([key, [file, part]]) =>
      !KEYS.includes(key) || !readTitles(`test/e2e/${file}`).some((title) => title.includes(part)),
  )
  expect(stale).toEqual([])
})
