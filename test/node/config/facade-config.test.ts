import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { CodedError } from '../../../src/base/index.ts'
import { FEATURES } from '../../../src/features/index.ts'
import { loadConfig } from '../../../src/node/config/load-config.ts'
import { loadSecrets, SECRET_ENV_VARIABLES } from '../../../src/node/config/secrets.ts'

let dataDir: string
beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), 'populi-config-'))
})
afterEach(() => {
  rmSync(dataDir, { recursive: true, force: true })
})

const load = (env: Record<string, string> = {}) =>
  loadConfig({ features: FEATURES, dataDir, env, flags: {} }).facade
const HEX = '0aF1'.repeat(16)

describe('variables of the older populi', () => {
  test('that are not set leave their defaults', () => {
    const numbers = { bodyBytesMax: 524_288, staleAfterMs: 0, messagesMax: 50_000, workAgent: 2 }
    expect(load()).toEqual({ legacy: true, join: true, otherAccounts: false, signatureKeys: [], ...numbers })
  })

  test.each([
    ['VOX_MESH_SCOPE_ID', ' cluster-a ', { scopeId: 'cluster-a' }],
    ['VOX_MESH_HTTP_MAX_BODY_BYTES', '2048', { bodyBytesMax: 2048 }],
    ['VOX_MESH_HTTP_MAX_BODY_BYTES', '8388608', { bodyBytesMax: 8_388_608 }],
    // A value out of range counts as not set.
    ['VOX_MESH_HTTP_MAX_BODY_BYTES', '2047', { bodyBytesMax: 524_288 }],
    ['VOX_MESH_HTTP_MAX_BODY_BYTES', '8388609', { bodyBytesMax: 524_288 }],
    ['VOX_MESH_HTTP_MAX_BODY_BYTES', 'much', { bodyBytesMax: 524_288 }],
    // This number is not trimmed like the others, and accepts no units.
    ['VOX_MESH_HTTP_MAX_BODY_BYTES', ' 4096', { bodyBytesMax: 524_288 }],
    ['VOX_MESH_HTTP_MAX_BODY_BYTES', '+4096', { bodyBytesMax: 4096 }],
    ['VOX_MESH_HTTP_MAX_BODY_BYTES', '4KiB', { bodyBytesMax: 524_288 }],
    ['VOX_MESH_A2A_MAX_MESSAGES', '3', { messagesMax: 3 }],
    ['VOX_MESH_A2A_MAX_MESSAGES', '0', { messagesMax: 1 }],
    ['VOX_MESH_A2A_MAX_MESSAGES', '500001', { messagesMax: 500_000 }],
    ['VOX_MESH_A2A_MAX_MESSAGES', 'many', { messagesMax: 50_000 }],
    ['VOX_MESH_A2A_MAX_MESSAGES', ' +7 ', { messagesMax: 7 }],
    ['VOX_MESH_A2A_MAX_MESSAGES', String(2n ** 64n), { messagesMax: 50_000 }],
    ['VOX_ORCHESTRATOR_MESH_REMOTE_EXECUTE_RECEIVER_AGENT', ' 7 ', { workAgent: 7 }],
    ['VOX_ORCHESTRATOR_MESH_REMOTE_EXECUTE_RECEIVER_AGENT', 'agent-7', { workAgent: 2 }],
    ['VOX_MESH_SERVER_STALE_PRUNE_MS', '5m', { staleAfterMs: 0 }],
    ['VOX_MESH_SERVER_STALE_PRUNE_MS', '5', { staleAfterMs: 5 }],
    ['VOX_MESH_SERVER_STALE_PRUNE_MS', '-5', { staleAfterMs: 0 }],
    ['VOX_MESH_HTTP_RATE_LIMIT', 'on', { rate: { perSecond: 50, burst: 100 } }],
    ['VOX_MESH_HTTP_RATE_LIMIT', 'YES', { rate: { perSecond: 50, burst: 100 } }],
    ['VOX_MESH_HTTP_RATE_LIMIT', 'maybe', { rate: undefined }],
    ['VOX_MESH_HTTP_RATE_LIMIT_PER_SEC', '7', { rate: undefined }],
    ['VOX_MESH_WORKER_RESULT_VERIFY_KEY', HEX, { resultVerifyKey: HEX.toLowerCase() }],
    [
      'VOX_MESH_WORKER_RESULT_VERIFY_KEY',
      Buffer.from(HEX, 'hex').toString('base64'),
      { resultVerifyKey: HEX.toLowerCase() },
    ],
    ['VOX_MESH_WORKER_RESULT_VERIFY_KEY', 'no key', { resultVerifyKey: undefined }],
    ['VOX_MESH_BOOTSTRAP_EXPIRES_UNIX_MS', '1', { bootstrapExpiresUnixMs: 1 }],
  ])('%s=%s', (name, value, expected) => {
    expect(load({ [name]: value })).toMatchObject(expected)
  })

  test('have the forms of all settings under our own names', () => {
    const env = { POPULI_FACADE_BODY_BYTES_MAX: ' 4 KiB', POPULI_FACADE_STALE_AFTER_MS: '5m' }
    expect(load(env)).toMatchObject({ bodyBytesMax: 4096, staleAfterMs: 300_000 })
  })

  test('set the rate and the burst of a client', () => {
    const env = { VOX_MESH_HTTP_RATE_LIMIT: '1', VOX_MESH_HTTP_RATE_LIMIT_PER_SEC: '7' }
    expect(load(env).rate).toEqual({ perSecond: 7, burst: 14 })
    expect(load({ ...env, VOX_MESH_HTTP_RATE_LIMIT_BURST: '9' }).rate).toEqual({ perSecond: 7, burst: 9 })
  })

  test('are forgiven what names of our own are not, and a deadline is not forgotten for being misspelt', () => {
    for (const env of [{ POPULI_FACADE_BODY_BYTES_MAX: '1' }, { VOX_MESH_BOOTSTRAP_EXPIRES_UNIX_MS: 'soon' }])
      expect(() => load(env)).toThrow(expect.objectContaining({ code: 'config.invalid' }))
  })
})

test('a certificate without its key, or a key without its certificate, is refused', () => {
  const both = { POPULI_FACADE_TLS_CERTIFICATE: '/c.pem', POPULI_FACADE_TLS_KEY: '/k.pem' }
  expect(load(both).tls).toEqual({ certificate: '/c.pem', key: '/k.pem', minVersion: 'TLSv1.2' })
  for (const name of Object.keys(both)) expect(() => load({ ...both, [name]: '' })).toThrow(/facade\.tls/)
})

describe('secrets', () => {
  test('come from the environment, trimmed, or from files that it names', () => {
    const path = join(dataDir, 'token')
    writeFileSync(path, ' from-file\n')
    const env = Object.fromEntries(Object.keys(SECRET_ENV_VARIABLES).map((name) => [name, ` ${name} `]))
    expect(loadSecrets(env)).toEqual({
      tokens: {
        mesh: 'VOX_MESH_TOKEN',
        worker: 'VOX_MESH_WORKER_TOKEN',
        submitter: 'VOX_MESH_SUBMITTER_TOKEN',
        admin: 'VOX_MESH_ADMIN_TOKEN',
      },
      jwtSecret: 'VOX_MESH_JWT_HMAC_SECRET',
      bootstrapToken: 'VOX_MESH_BOOTSTRAP_TOKEN',
    })
    expect(loadSecrets({ VOX_MESH_TOKEN_FILE: path, VOX_MESH_ADMIN_TOKEN: '  ' }).tokens).toEqual({
      mesh: 'from-file',
    })
    expect(loadSecrets({ VOX_MESH_TOKEN_FILE: path, VOX_MESH_TOKEN: 'first' }).tokens.mesh).toBe('first')
  })

  test('that a file should hold and does not are missed, not forgotten', () => {
    const empty = join(dataDir, 'empty')
    writeFileSync(empty, '\n')
    for (const path of [empty, join(dataDir, 'absent')])
      expect(() => loadSecrets({ VOX_MESH_TOKEN_FILE: path })).toThrow(CodedError)
    const load = () => loadSecrets({ VOX_MESH_TOKEN_FILE: join(dataDir, 'absent') })
    expect(load).toThrow('(there is no such file)')
  })

  test.each([
    ['two lines', 's3cret\nother', 'more than one line'],
    ['quotes', '"s3cret"', 'quotes around'],
    ['its name', 'VOX_MESH_TOKEN=s3cret', 'a name before'],
    ['a command of a shell', "export MESH='s3cret'", 'a name before'],
    ['a line of YAML', 'token: s3cret', 'a name before'],
    ['JSON', '{ "token": "s3cret" }', 'a name before'],
    ['what a request has', 'Bearer s3cret', 'a name before'],
    ['letters beyond ASCII', 's3cretü', 'HTTP cannot transmit'],
  ])('in a file with %s would match no client: it is refused, and not shown', (_, text, why) => {
    const path = join(dataDir, 'token')
    writeFileSync(path, `${text}\n`)
    for (const name of ['VOX_MESH_TOKEN', 'VOX_MESH_WORKER_TOKEN']) {
      const load = () => loadSecrets({ [`${name}_FILE`]: path })
      expect(load).toThrow(expect.objectContaining({ code: 'config.invalid' }))
      expect(load).toThrow(why)
      expect(load).not.toThrow('s3cret')
    }
  })

  test('may look odd: base64 with padding, spaces within, and letters of any language where HTTP does not carry them', () => {
    const path = join(dataDir, 'token')
    for (const token of ['QUJDRA==', 'k=9f', 'abcd=efgh', 'a b']) {
      writeFileSync(path, token)
      expect(loadSecrets({ VOX_MESH_TOKEN_FILE: path }).tokens.mesh).toBe(token)
    }
    expect(loadSecrets({ VOX_MESH_JWT_HMAC_SECRET: 'schlüssel' }).jwtSecret).toBe('schlüssel')
  })

  test('are no settings: neither flags nor the file take them, and the configuration does not hold them', () => {
    writeFileSync(join(dataDir, 'populi.toml'), '[facade]\ntoken = "SECRET"\n')
    expect(() => load()).toThrow(expect.objectContaining({ code: 'config.unknown_key' }))
    rmSync(join(dataDir, 'populi.toml'))
    const env = Object.fromEntries(Object.keys(SECRET_ENV_VARIABLES).map((name) => [name, 'SECRET']))
    expect(JSON.stringify(loadConfig({ features: FEATURES, dataDir, env, flags: {} }))).not.toContain(
      'SECRET',
    )
  })
})
