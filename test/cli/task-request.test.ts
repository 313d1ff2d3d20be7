import { expect, test } from 'vitest'
import { buildCommanderOption, parsedFlagKey } from '../../src/cli/task-request.ts'
import { FEATURES } from '../../src/features/index.ts'
import { allTaskOptions } from '../../src/node/task-options/index.ts'

test('the value of every task option is read from the key under which commander stores it', () => {
  const options = allTaskOptions(FEATURES)
  expect(options.map(parsedFlagKey)).toEqual(
    options.map((option) => buildCommanderOption(option).attributeName()),
  )
})
