/** Users' files, scripts and programs have these names, so a line of the list never changes. Add the settings of each release. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { FEATURES } from '../../src/features/index.ts'
import { allSettings } from '../../src/node/config/index.ts'

test('each released setting keeps its key, flag, name in the library and variables', () => {
  const released = readFileSync(new URL('../testdata/released-settings.txt', import.meta.url), 'utf8')
  const current = Object.entries(allSettings(FEATURES)).flatMap(([name, { key, flag, env }]) =>
    env.map((variable) => `${key} --${flag} ${name} ${variable}`),
  )
  expect(
    released
      .trim()
      .split('\n')
      .filter((line) => !current.includes(line)),
  ).toEqual([])
})
