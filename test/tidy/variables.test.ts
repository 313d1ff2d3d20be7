import { expect, test } from 'vitest'
import { silentLogger } from '../../src/base/index.ts'
import { FEATURES } from '../../src/features/index.ts'
import { warnAboutUnusedVariables } from '../../src/node/config/index.ts'
import { repositoryFiles } from './repository.ts'

test('no node warns of a variable that the program itself uses', () => {
  const source = repositoryFiles().filter(({ path }) => path.startsWith('src/'))
  const names = source.flatMap(({ text }) => text.match(/\bPOPULI_[A-Z_]*[A-Z]\b/g) ?? [])
  expect(names).toContain('POPULI_TASK_ID')
  const told: unknown[] = []
  const logger = { ...silentLogger, warn: (fields: unknown) => told.push(fields) }
  warnAboutUnusedVariables(Object.fromEntries(names.map((name) => [name, '1'])), logger, FEATURES)
  expect(told).toEqual([])
})
