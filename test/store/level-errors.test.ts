import { expect, test } from 'vitest'
import { translateLevelOpenError } from '../../src/store/level-errors.ts'

const locked = (reason: string): Error =>
  Object.assign(new Error(`IO error: lock /d/LOCK: ${reason}`), { code: 'LEVEL_LOCKED' })

test.each([
  ['Resource temporarily unavailable', 'store.in_use'],
  ['already held by process', 'store.in_use'],
  ['No locks available', 'store.no_locks'],
  ['Operation not supported', 'store.no_locks'],
  ['Function not implemented', 'store.no_locks'],
])('a lock that fails with "%s" is %s', (reason, code) => {
  expect(translateLevelOpenError('/d', locked(reason))).toMatchObject({ code })
})
