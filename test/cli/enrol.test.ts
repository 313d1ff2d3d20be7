import { expect, test } from 'vitest'
import { CodedError, LIMITS } from '../../src/base/index.ts'
import type { CliDeps } from '../../src/cli/deps.ts'
import { createInvite, SigningKey } from '../../src/node/identity/index.ts'
import { FakeControl, INVITE, STATUS } from '../node/control/fake-control.ts'
import { cli } from './support.ts'

const FIELDS = `node   desk
role   admin
peer   ${STATUS.peerId}
scope  abcdefghijklmnop
data   /home/ada/.local/share/populi
`

function joining() {
  const joined: unknown[] = []
  const join: CliDeps['join'] = async (options) => {
    joined.push(options)
    const { scopeId, peerId } = STATUS
    return { nodeId: 'desk', scopeId, peerId, role: 'admin' as const, dataDir: options.dataDir }
  }
  return { joined, join }
}

test('init: the names of the new node, and what comes next', async () => {
  expect(await cli(['init'])).toStrictEqual({
    code: 0,
    out: FIELDS,
    err: 'Start the node with `populi up`.\n',
  })
})

test('init --node-id names the machine', async () => {
  const asked: unknown[] = []
  const init = async (options: { dataDir: string; nodeId: string | undefined }) => {
    asked.push(options)
    return { nodeId: 'x', scopeId: 's', peerId: 'p', role: 'admin' as const, dataDir: options.dataDir }
  }
  await cli(['init', '--node-id', 'x', '--data-dir', '/d'], { deps: { init } })
  expect(asked).toStrictEqual([{ dataDir: '/d', nodeId: 'x' }])
})

test('invite: the invite alone on standard output, the words beside it', async () => {
  expect(await cli(['invite'])).toStrictEqual({
    code: 0,
    out: `${INVITE.invite}\n`,
    err: 'This invite admits one machine within 15 min. Run `populi up` on that machine and paste the invite.\nThat machine must be able to reach http://192.168.1.4:9847.\n',
  })
})

test('invite --role --for: what the new machine becomes is asked of the node, and said', async () => {
  const control = new FakeControl()
  const { err } = await cli(['invite', '--role', 'worker', '--for', '7d'], { control })
  expect(control.invites).toEqual([{ ttlMs: 900_000, role: 'worker', forMs: 7 * 24 * 3_600_000 }])
  expect(err).toContain('This invite admits one machine within 15 min, as a worker and for 7 d. Run')
})

test.each([
  [LIMITS.inviteTriesMax - 1, 0],
  [LIMITS.inviteTriesMax, 5],
])('invite waits for a leader: after %i tries without one, the exit code is %i', async (failures, code) => {
  const control = new FakeControl()
  let tries = 0
  control.invite = async () => {
    if (++tries <= failures) throw new CodedError('authority.no_leader')
    return INVITE
  }
  const ended = await cli(['invite'], { control })
  expect(ended.code).toBe(code)
  expect(ended.err.match(/Trying again for up to a minute/g)).toHaveLength(1)
})

test('join: a machine that was invited as a worker for some time hears both', async () => {
  const untilUnixMs = Date.UTC(2026, 11, 27, 8)
  const join = async ({ dataDir }: { dataDir: string }) => {
    return { nodeId: 'box', scopeId: 's', peerId: 'p', role: 'worker' as const, untilUnixMs, dataDir }
  }
  const { out } = await cli(['join', 'secret'], { deps: { join } })
  expect(out).toContain('role   worker until 2026-12-27 08:00 UTC\n')
})

test('an invite of a node that only its own machine reaches says what to do', async () => {
  const control = new FakeControl()
  control.invite = async () => ({ ...INVITE, urls: ['http://127.0.0.1:9847', 'http://[::1]:9847'] })
  expect((await cli(['invite'], { control })).err).toContain(
    '\nOther machines cannot reach http://127.0.0.1:9847 or http://[::1]:9847: run `populi up --on INTERFACE` first, then make a new invite.\n',
  )
})

test('join takes the invite as an argument or, with -, from standard input', async () => {
  const { joined, join } = joining()
  expect(await cli(['join', 'secret', '--node-id', 'a'], { deps: { join } })).toStrictEqual({
    code: 0,
    out: FIELDS,
    err: 'Start the node with `populi up`.\n',
  })
  const { text: invite } = createInvite({
    rootPublicKey: SigningKey.generate().publicKey,
    hostKey: SigningKey.generate().publicKey,
    urls: ['http://192.168.1.4:9847'],
    ttlMs: 60_000,
    nowUnixMs: 0,
  })
  const wrapped = ['Hi,\n', `\n> ${invite.slice(0, 70)}\n`, `> ${invite.slice(70)}\n`]
  const control = new FakeControl()
  control.pause = () => new Promise(() => undefined)
  await cli(['join', '-'], { control, deps: { join }, stdin: [...wrapped, 'never read'] })
  await cli(['join', '-'], { deps: { join }, stdin: ['secret'] })
  await cli(['join', 'populi1.wrapped', 'secret'], { deps: { join } })
  const dataDir = '/home/ada/.local/share/populi'
  const onWait = expect.any(Function)
  expect(joined).toStrictEqual([
    { dataDir, invite: 'secret', nodeId: 'a', onWait },
    { dataDir, invite: wrapped.join(''), nodeId: undefined, onWait },
    { dataDir, invite: 'secret', nodeId: undefined, onWait },
    { dataDir, invite: 'populi1.wrapped secret', nodeId: undefined, onWait },
  ])
})

test('join says why it waits for the mesh', async () => {
  const { join } = joining()
  const busy: typeof join = async (options) => {
    options.onWait?.(new CodedError('authority.no_leader'))
    return join(options)
  }
  expect((await cli(['join', 'secret'], { deps: { join: busy } })).err).toMatch(
    /^The mesh cannot answer yet: the lease authority has no leader at the moment\. Trying again for up to 3 minutes\./,
  )
})

test('join -: after a line without an invite, an open terminal is not waited for', async () => {
  const { joined, join } = joining()
  async function* stdin() {
    yield Buffer.from('secret\n')
    await new Promise(() => undefined)
  }
  await cli(['join', '-'], { deps: { join }, stdin: stdin() })
  expect(joined).toMatchObject([{ invite: 'secret\n' }])
})

test('join -: endless input is refused', async () => {
  const { joined, join } = joining()
  const stdin = ['x'.repeat(LIMITS.inviteTextCharsMax), 'x', 'x']
  const { code, err } = await cli(['join', '-'], { deps: { join }, stdin })
  expect({ code, joined }).toStrictEqual({ code: 2, joined: [] })
  expect(err).toMatch(/^populi: the text is not a valid invite: it is too long\n/)
})
