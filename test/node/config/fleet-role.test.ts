import { expect, test } from 'vitest'
import { FEATURES } from '../../../src/features/index.ts'
import { type ConfigFlags, loadConfig } from '../../../src/node/config/index.ts'

const load = (flags: ConfigFlags) =>
  loadConfig({ features: FEATURES, dataDir: import.meta.dirname, env: {}, flags })

test.each([
  [{}, 'auto', 'normal'],
  [{ fleetRole: 'Production' }, 'always', 'first'],
  [{ fleetRole: 'workstation' }, 'never', 'last'],
  [{ fleetRole: 'legacy' }, 'auto', 'last'],
  [{ fleetRole: 'workstation', voterPolicy: 'auto', lending: 'normal' }, 'auto', 'normal'],
  [{ fleetRole: 'workstation', witness: true }, 'always', 'last'],
])('%o votes %s, comes %s, and does not lend itself', (flags, voterPolicy, lending) => {
  expect(load(flags)).toMatchObject({ voterPolicy, lending, remote: { lends: false } })
})

test('the role of a credential is no fleet role', () => {
  expect(() => load({ fleetRole: 'worker' })).toThrow(/node\.role.*worker/)
})
