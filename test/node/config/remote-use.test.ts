import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { FEATURES } from '../../../src/features/index.ts'
import { loadConfig } from '../../../src/node/config/index.ts'

let dataDir: string
beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), 'populi-remote-'))
})
afterEach(() => rmSync(dataDir, { recursive: true, force: true }))

const EXECUTE = 'VOX_ORCHESTRATOR_MESH_REMOTE_EXECUTE_EXPERIMENTAL'
const GATING = 'VOX_ORCHESTRATOR_MESH_REMOTE_LEASE_GATING_ENABLED'

function remote(env: Record<string, string>, toml = '', flags = {}) {
  writeFileSync(join(dataDir, 'populi.toml'), toml)
  return loadConfig({ features: FEATURES, dataDir, env, flags }).remote
}

/** The rule of ADR 0036. */
test.each([
  [undefined, undefined, 'submits', 'lend decides'],
  ['1', '1', 'submits', 'lends'],
  ['1', undefined, 'keeps', 'keeps'],
  [undefined, '1', 'keeps', 'keeps'],
  ['0', undefined, 'keeps', 'keeps'],
  [undefined, '0', 'keeps', 'keeps'],
  ['1', '0', 'keeps', 'keeps'],
  ['0', '1', 'keeps', 'keeps'],
  ['0', '0', 'keeps', 'keeps'],
] as const)('execute %s, lease gating %s: the node %s its tasks, and %s', (execute, gating, out, into) => {
  const env = { [EXECUTE]: execute ?? '', [GATING]: gating ?? '' }
  for (const lend of [true, false]) {
    const { remoteExecute, leaseGating, lends, because } = remote(env, `remote.lend = ${lend}`)
    expect(remoteExecute && leaseGating).toBe(out === 'submits')
    expect(lends).toBe(into === 'lend decides' ? lend : into === 'lends')
    expect(because).toHaveLength(into === 'lend decides' ? 0 : 2)
  }
})

test('each setting that decides instead of `populi lend` is named, and where it is set', () => {
  expect(remote({ [EXECUTE]: '0' }, 'remote.lend = true').because).toEqual([
    `\`remote.execute\` is off (environment ${EXECUTE})`,
    '`remote.leaseGating` is not set',
  ])
  const file = remote({}, '[remote]\nexecute = true\nleaseGating = true')
  expect(file.because[1]).toBe(`\`remote.leaseGating\` is on (${join(dataDir, 'populi.toml')})`)
  expect(remote({}, 'remote.lend = true', { lend: 'false' })).toMatchObject({
    lends: false,
    because: ['`remote.lend` is off (flag --lend)'],
  })
  expect(remote({ POPULI_LEND: '1' }).because).toEqual(['`remote.lend` is on (environment POPULI_LEND)'])
})

test('a witness neither lends nor submits, whatever `populi lend` has written', () => {
  expect(remote({}, 'remote.lend = true\nauthority.witness = true')).toEqual({
    remoteExecute: false,
    leaseGating: false,
    lends: false,
    because: [`\`authority.witness\` is on (${join(dataDir, 'populi.toml')})`],
  })
})
