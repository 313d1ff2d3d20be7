import { expect, test } from 'vitest'
import { DAY_MS } from '../../../src/base/index.ts'
import type { CliIo } from '../../../src/cli/index.ts'
import { checkHubExpiry } from '../../../src/features/inputs/cli/hub-expiry.ts'
import { readLogins } from '../../../src/features/inputs/cli/retries.ts'
import { temporaryFolder, write } from '../files/process/support.ts'

const TOKEN = 'hf_oauth_madeUp.access-2=='
/** huggingface_hub 2.10.0 has written this, after a pasted token and a browser login at a mock of the Hub. */
const STORED = `[my; laptop #1 [ü]]
hf_token = hf_pastedMadeUp

[oauth-ada.l]
hf_token = ${TOKEN}
refresh_token = madeUpRefresh2
expires_at = 1802116353

`
const TASK = { secrets: { HF_TOKEN: 'login' }, timeoutMs: undefined }

function openShell(daysLeft: number, env = {}, files = {}): CliIo {
  const cwd = temporaryFolder()
  write(cwd, { token: TOKEN, stored_tokens: STORED, '.netrc': 'machine api.wandb.ai password key', ...files })
  const now = () => 1_802_116_353_000 - daysLeft * DAY_MS
  return { env: { HOME: cwd, HF_HOME: cwd, ...env }, cwd, now } as unknown as CliIo
}

test.each([
  [30, undefined, undefined],
  [8, DAY_MS, undefined],
  [8, 10 * DAY_MS, 'expires in 8 d,'],
  [0.5, undefined, 'expires in 12 h,'],
])('with %d days left and the timeout %s, the notice has "%s"', async (days, timeoutMs, text) => {
  expect(await checkHubExpiry(openShell(days), { ...TASK, timeoutMs })).toEqual(
    text ? [{ code: 'secret.login_expires', text: expect.stringContaining(text) }] : [],
  )
})

test.each([
  ['the active login', {}, {}, 'hf auth whoami'],
  [
    'a profile',
    { HF_PROFILE: 'ada.l', HF_TOKEN: 'hf_other' },
    { token: 'hf_pastedMadeUp' },
    'hf auth whoami',
  ],
  ['one without a refresh token', {}, { stored_tokens: STORED.replace(/refresh.*\n/, '') }, 'hf auth login'],
])('%s is refused after its end', async (_, env, files, command) => {
  await expect(checkHubExpiry(openShell(-2, env, files), TASK)).rejects.toMatchObject({
    code: 'secret.login_expired',
    details: { age: '2 d', command },
  })
})

test.each([
  ['a pasted token', {}, { token: 'hf_pastedMadeUp' }, 'login'],
  ['an exported token', { HF_TOKEN: 'hf_other' }, {}, 'login'],
  ['a stored secret', {}, {}, 'store'],
])('an expired login does not concern a task with %s', async (_, env, files, HF_TOKEN) => {
  expect(await checkHubExpiry(openShell(-2, env, files), { ...TASK, secrets: { HF_TOKEN } })).toEqual([])
})

test('a retry gets no refresh token, and an expired login stops only one that needs it', async () => {
  expect(await readLogins(openShell(1))).toEqual({ HF_TOKEN: TOKEN, WANDB_API_KEY: 'key' })
  const logins = await readLogins(openShell(-2))
  expect(logins['WANDB_API_KEY']).toBe('key')
  expect(() => logins['HF_TOKEN']).toThrow('expired 2 d ago')
})
