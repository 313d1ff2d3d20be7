import { expect, test } from 'vitest'
import { EarlySetups } from '../../../../src/features/files/node/early-setups.ts'

test('a setup that ran ahead counts until another one has begun', () => {
  const setups = new EarlySetups()
  setups.record('a', '[]', true, true)
  setups.record('b', '[]', false, false)
  expect(setups.isOutdated('a', '[]', false)).toBe(false)
  setups.record('b', '[]', true, true)
  expect([setups.isOutdated('a', '[]', false), setups.isOutdated('b', '[]', false)]).toEqual([true, false])
  setups.record('a', '[]', false, true)
  expect([setups.isOutdated('a', '[]', false), setups.isOutdated('b', '[]', false)]).toEqual([false, true])
})
