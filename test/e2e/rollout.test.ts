import { afterAll, beforeAll, expect, it } from 'vitest'
import { controlClient } from '../../bootstrap/testbeds/control-client.ts'
import { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { untilConnected } from './support/conditions.ts'
import { TestMesh } from './support/mesh.ts'

const TOKEN = 'the-token-of-this-mesh'

let mesh: TestMesh
let desk: DemoNode

beforeAll(async () => {
  mesh = await TestMesh.form(['desk', 'attic'], { POPULI_LEASE_TTL_MS: '60000', VOX_MESH_TOKEN: TOKEN })
  desk = mesh.get('desk')
})

afterAll(() => mesh.end())

async function typed(node: DemoNode, line: string): Promise<string> {
  const { out, err, code } = await node.call(line.split(' '))
  return `${err}${out}exit ${code}`
}

it('the drill fails and names the switch when the program ignores it', async () => {
  expect(await typed(desk, 'rollout check')).toMatch(/^drill +not yet .*exit 5/ms)
  const NODE_OPTIONS = `--import=${new URL('./support/leak.ts', import.meta.url)}`
  const said = await typed(new DemoNode(mesh.folder, 'desk', { NODE_OPTIONS }), 'rollout drill')
  expect(said).toMatch(/^remote +FAILED .* {2}tasks: 1, bytes sent: [1-9]\d+, arrived: [1-9]\d+$/m)
  expect(said).toContain('The drill has FAILED at the switch `remote`.\nexit 1')
  expect(await typed(desk, 'rollout check remote')).toMatch(/^drill +no-go .* failed at: remote\n.*exit 4/ms)
}, 400_000)

it('the drill passes', async () => {
  expect(await typed(desk, 'rollout drill')).toContain('The drill has passed.\nexit 0')
  expect(await typed(desk, 'rollout check')).toMatch(/^drill +go /m)
}, 400_000)

it('2 machines: only the canary leaves, and a token in an event takes the rollout back', async () => {
  expect(await typed(desk, 'rollout start --session nightly')).toContain('get the tasks of "nightly"')
  expect(await typed(desk, 'run --on attic true')).toMatch(/stage of the rollout.*exit [1-9]/s)
  expect(await typed(desk, `run --on attic --session nightly --name ${TOKEN} true`)).toContain('exit 0')
  const said = await typed(desk, 'rollout check')
  expect(said).toMatch(/^traces +go .*^secrets † +no-go .*the rollout was taken back/ms)
  expect(said).not.toContain(TOKEN)
  expect(await typed(desk, 'rollout next --share 25%')).toMatch(/no-go: .*secrets.*exit 4/s)
  expect(await typed(desk, 'rollout compare')).toMatch(/0 of 1 .*"nightly"; event \d+/)
  await desk.cli(['switch', 'remote', 'on'])
}, 400_000)

it('3 machines, the only voter away: the way back reaches the other one, and the voter when it returns', async ({
  onTestFinished,
}) => {
  const laptop = new DemoNode(mesh.folder, 'laptop', { POPULI_VOTER: 'never' })
  onTestFinished(() => laptop.end('SIGKILL'))
  const { invite } = await controlClient(desk.dataDir).invite({ ttlMs: 600_000 })
  await laptop.cli(['join', '-', '--node-id', 'laptop'], invite)
  await laptop.up()
  const toAttic = { argv: ['true'], on: 'attic', env: {}, cwd: undefined, timeoutMs: undefined }
  await expect.poll(() => controlClient(laptop.dataDir).plan(toAttic)).toMatchObject({ node: 'attic' })
  await untilConnected([laptop, desk, mesh.get('attic')])
  expect((await desk.status()).authority.voters).toEqual(['desk'])
  await desk.end('SIGKILL')

  const said = await typed(laptop, 'rollout back --everywhere')
  expect(said).toMatch(/It is off on attic as well, after .*\ndesk is away.*exit 0/s)
  expect(await typed(mesh.get('attic'), 'lend on')).toContain(
    'laptop has switched remote work off everywhere',
  )
  expect(await typed(desk, 'switch scoring OFF')).toContain('counts from its next start')

  await desk.up()
  const warnings = async () => (await controlClient(desk.dataDir).status()).warnings?.join()
  await expect.poll(warnings).toMatch(/`remote` of this machine is off.*`scoring`/)
}, 400_000)
