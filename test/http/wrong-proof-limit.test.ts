import { describe, expect, it } from 'vitest'
import { LIMITS } from '../../src/base/index.ts'
import { FailedAuthLimiter } from '../../src/http/wrong-proof-limit.ts'
import { TestClock } from './support/fixtures.ts'

describe('the count of wrong proofs', () => {
  it('is bounded: beyond the limit the oldest count is forgotten, the newer ones stand', () => {
    const limit = new FailedAuthLimiter(new TestClock())
    for (let count = 0; count < LIMITS.enrolWrongProofsMax; count += 1) {
      for (const invite of ['oldest', 'second']) limit.track(invite, 'a')
    }
    expect(limit.exceeded('oldest', 'a')).toBe(true)
    for (let count = 0; count < LIMITS.enrolWrongProofKeysMax - 1; count += 1)
      limit.track(`other-${count}`, 'a')
    expect(limit.exceeded('oldest', 'a')).toBe(false)
    expect(limit.exceeded('second', 'a')).toBe(true)
  })
})
