import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { DemoNode } from '../../bootstrap/demo/demo-node.ts'
import { ControlClient } from '../../src/node/control/index.ts'
import { PATIENT, TestMesh } from './support/mesh.ts'

let mesh: TestMesh
let desk: DemoNode

beforeAll(async () => {
  mesh = await TestMesh.form(['desk', 'attic'], { POPULI_LEASE_TTL_MS: '60000' })
  desk = mesh.get('desk')
})

afterAll(() => mesh.end())

async function typed(node: DemoNode, line: string): Promise<string> {
  const child = node.start(line.split(' '))
  child.stdin.end()
  const [out, err, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')])
  return `${err}${out}exit ${code}`
}

it('the drill fails and names the switch when the program ignores it', async () => {
  const NODE_OPTIONS = `--import=${new URL('./support/leak.ts', import.meta.url)}`
  const said = await typed(new DemoNode(mesh.folder, 'desk', { NODE_OPTIONS }), 'rollout drill')
  expect(said).toMatch(/^remote +FAILED .* {2}tasks: 1, bytes sent: [1-9]\d+, arrived: [1-9]\d+$/m)
  expect(said).toContain('The drill has FAILED at the switch `remote`.\nexit 1')
}, 400_000)

it('the drill passes', async () => {
  expect(await typed(desk, 'rollout drill')).toContain('The drill has passed.\nexit 0')
}, 400_000)

it('3 machines, the only voter away: the way back reaches the other one, and the voter when it returns', async ({
  onTestFinished,
}) => {
  const laptop = new DemoNode(mesh.folder, 'laptop', { POPULI_VOTER: 'never' })
  onTestFinished(() => laptop.end('SIGKILL'))
  const { invite } = await new ControlClient(desk.dataDir).invite({ ttlMs: 600_000 })
  await laptop.cli(['join', '-', '--node-id', 'laptop'], invite)
  await laptop.up()
  const toAttic = { argv: ['true'], on: 'attic', env: {}, cwd: undefined, timeoutMs: undefined }
  await expect
    .poll(() => new ControlClient(laptop.dataDir).plan(toAttic), PATIENT)
    .toMatchObject({ node: 'attic' })
  expect((await desk.status()).authority.voters).toEqual(['desk'])
  await desk.end('SIGKILL')

  const said = await typed(laptop, 'rollout back --everywhere')
  expect(said).toMatch(/It is off on attic as well, after .*\ndesk is away.*exit 0/s)
  expect(await typed(mesh.get('attic'), 'lend on')).toContain(
    'laptop has switched remote work off everywhere',
  )
  expect(await typed(desk, 'switch scoring OFF')).toContain('counts from its next start')

  await desk.up()
  const warnings = async () => (await new ControlClient(desk.dataDir).status()).warnings?.join()
  await expect.poll(warnings, PATIENT).toMatch(/`remote` of this machine is off.*`scoring`/)
}, 400_000)
