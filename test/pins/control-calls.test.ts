/** Released command lines and Python packages talk to today's node over the control socket, so its bytes and audit entries are pinned. */

import { connect } from 'node:net'
import { expect, test } from 'vitest'
import { type ControlClient, controlClient } from '../../bootstrap/testbeds/control-client.ts'
import { type LeaseId, taskId } from '../../src/base/index.ts'
import { AuditRecorder } from '../../src/node/audit/audit.ts'
import { controlSocketPath } from '../../src/node/control/index.ts'
import { ATTIC, DESK, FakeControl, result, stateEvent } from '../node/control/fake-control.ts'
import { controlOf, impostor, REQUEST, serverOn, temporaryFolder } from '../node/control/harness.ts'

const ID = taskId('81')
const READER = [async () => undefined, new AbortController().signal] as const
const QUERY = { kinds: [], node: undefined, sinceUnixMs: undefined, limit: 5 }
const ORDER = { node: 'attic', reason: undefined, until: undefined, drainMs: undefined }
const COPY = { from: { node: undefined, path: '/a' }, to: { node: 'attic', path: 'b' } }
const WISH = { sessions: [], channels: [] }
const SCHEDULE = { name: 'photos', settings: { ...REQUEST, cron: '@daily', zone: 'UTC', lateMs: 0 } }

async function* typed(text: string) {
  yield Buffer.from(text)
}

const askAll = (client: ControlClient): readonly (() => Promise<unknown>)[] => [
  () => client.status(),
  () => client.nodes(),
  () => client.leases(),
  () => client.gpus(),
  () => client.orders(),
  () => client.tasks(),
  () => client.task(ID),
  () => client.task(taskId('99')),
  () => client.explain(ID),
  () => client.plan(REQUEST),
  () => client.submit(REQUEST),
  () => client.run(REQUEST, ...READER),
  () => client.cancel(ID),
  () => client.cancel(ID, { force: true }),
  () => client.retry(ID, { onlyFailed: true }),
  () => client.input(ID, typed('abc')),
  () => client.keys(ID, typed('q')),
  () => client.window(ID, { columns: 80, rows: 24 }),
  () => client.leave(ID),
  () => client.logs(ID, { follow: true, tail: { lines: 3 } }, ...READER),
  () => client.wait(ID, READER[1]),
  () => client.revoke({ leaseId: 7 as LeaseId, force: false }),
  () => client.revoke({ leaseId: 7 as LeaseId, force: true }),
  () => client.releaseGpu({ uuid: 'GPU-5a' }),
  () => client.order({ ...ORDER, field: 'quarantine', on: true }),
  () => client.order({ ...ORDER, field: 'maintenance', on: false }),
  () => client.expulsionPlan({ nodes: ['attic'] }),
  () => client.expel({ nodes: ['attic', 'laptop'] }),
  () => client.lend({}),
  () => client.lend({ on: true }),
  () => client.lend({ on: false }),
  () => client.switches({}),
  () => client.switches({ change: { name: 'remote', on: false, everywhere: true } }),
  () => client.switches({ change: { name: 'mesh', on: true } }),
  () => client.invite({ ttlMs: 1000 }),
  () => client.invite({ ttlMs: 1000, role: 'worker' }),
  () => client.invite({ ttlMs: 1000, like: 'attic' }),
  () => client.words({ invite: 'secret', isNew: true }),
  () => client.events(QUERY),
  () => client.followEvents(QUERY, ...READER),
  () => client.stop(),
  () => client.absence({ does: 'show', node: 'attic' }),
  () => client.absence({ does: 'end', node: 'attic' }),
  () => client.depends({ node: 'attic' }),
  () => client.doctor({ node: 'attic' }),
  () => client.overview(),
  () => client.forecast(),
  () => client.cancelAt({ taskId: '81', node: 'attic' }),
  () => client.pageLink({ on: 'wg0' }),
  () => client.browsers({ signOut: undefined }),
  () => client.browsers({ signOut: 'all' }),
  () => client.artifacts(ID, { fetches: true }),
  () => client.artifacts(ID, { fetches: false, add: '/a' }),
  () => client.forward({ to: 'attic', port: 8888 }, ...READER),
  () => client.copy(COPY, ...READER),
  () => client.kept({ on: undefined, deletes: false }),
  () => client.kept({ on: 'attic', deletes: true }),
  () => client.results(ID, { does: 'get' }),
  () => client.models({}),
  () => client.models({ enabled: true, share: false }),
  () => client.copyModel({ model: 'qwen3:14b@desk', to: 'attic', replaces: false }, ...READER),
  () => client.modelCopies({ cancel: { model: 'qwen3:14b', to: 'attic' } }),
  () => client.reactions({ does: 'show' }),
  () => client.reactions({ does: 'reload' }),
  () => client.reactions({ does: 'mute', forMs: 60_000 }),
  () => client.reactions({ does: 'mute', forMs: 0 }),
  () => client.reactions({ does: 'send', channel: 'phone', text: undefined }),
  () => client.replayRules({ sinceUnixMs: 0 }),
  () => client.schedules({ does: 'list' }),
  () => client.schedules({ does: 'show', name: 'photos' }),
  () => client.schedules({ does: 'plan', ...SCHEDULE }),
  () => client.schedules({ does: 'pause', name: 'photos' }),
  () => client.scheduleLogs({ name: 'photos', follow: false, tail: undefined }, ...READER),
  () => client.importHub({ source: 'hub', isTrial: true, items: [] }),
  () => client.backup({}, ...READER),
  () => client.rollout({ does: 'check' }),
  () => client.rollout({ does: 'wrong', id: 4 }),
  () => client.rollout({ does: 'next', wish: WISH, anyway: 'it is late' }),
  () => client.rollout({ does: 'end' }),
  () => client.setSecret({ name: 'HF_TOKEN', value: 'hf_value' }),
  () => client.secrets(),
  () => client.removeSecret({ name: 'HF_TOKEN' }),
  () => client.steer(ID, { priority: 'next', isHeld: false }),
]

/** The first line, and the beginning of the body. */
function shortened(message: string, chars: number): string {
  const [head = '', ...body] = message.split('\r\n\r\n')
  const type = /content-type: (\S+)/.exec(head)?.[1] ?? ''
  // Node.js decides how many writes one chunk has, so its size is left out.
  const content = body.join('\r\n\r\n').replace(/^[\da-f]+\r\n/, '')
  const visible = JSON.stringify(content.slice(0, chars).replaceAll('"', "'")).slice(1, -1)
  return [head.split('\r\n')[0]?.replace(/ ?HTTP\/1.1 ?/, ''), type, visible].filter(Boolean).join(' ')
}

test('each control call has the bytes and the audit entry of the released versions', async () => {
  const lines: string[] = []
  const audit = new AuditRecorder(
    {
      listen: () => () => undefined,
      record: ({ reason = 'done', detail = {}, isFrequent }) =>
        void lines.push(
          `  audit: ${[...Object.values(detail), reason].join('|')}${isFrequent ? '|frequent' : ''}`,
        ),
    },
    DESK,
  )
  const fake = new FakeControl()
  fake.copyNotices = [{ type: 'copied', files: 1, bytes: 1, from: DESK, to: ATTIC, path: 'b' }]
  fake.onRun = async (_, report) => {
    await report(stateEvent({}))
    await report(result())
  }
  const [node, tap] = [await temporaryFolder(), await temporaryFolder()]
  await serverOn(node, controlOf(fake, audit)).start()
  const [asked, answered]: [Buffer[], Buffer[]] = [[], []]
  const taken = (chunks: Buffer[]): string => Buffer.concat(chunks.splice(0)).toString('latin1')
  await impostor(controlSocketPath(tap), (socket) => {
    const onward = connect(controlSocketPath(node))
    socket.on('data', (bytes) => asked.push(bytes as Buffer))
    onward.on('data', (bytes) => answered.push(bytes as Buffer))
    socket.pipe(onward).pipe(socket)
  })
  for (const ask of askAll(controlClient(tap))) {
    // The end of an answer may arrive after its call has returned.
    answered.length = 0
    const at = lines.length
    await ask().catch(() => undefined)
    lines.splice(at, 0, shortened(taken(asked), 400), `  ${shortened(taken(answered), 60)}`)
  }
  await expect(`${lines.join('\n')}\n`).toMatchFileSnapshot('../testdata/pins/control-calls.txt')
})
