/** Rules on real nodes, with a webhook of the test's own. */

import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import type { ReactionsView } from '../../src/features/reactions/spec.ts'
import type { NodeView } from '../../src/node/control/index.ts'
import { Receiver } from '../features/reactions/support.ts'
import { TestMesh } from './support/mesh.ts'

const phone = new Receiver()
let mesh: TestMesh
let url: string

beforeAll(async () => {
  url = await phone.listen()
  mesh = await TestMesh.form(['desk', 'attic', 'laptop'], (name) => ({
    VOX_MESH_DEVICE_CLASS: name,
    POPULI_LEASE_TTL_MS: '60000',
  }))
})
beforeEach(() => void phone.posts.splice(0))
afterAll(async () => {
  await mesh?.end()
  phone.close()
})

const LONG =
  '[[reaction]]\nname = "long"\non = "task:completed"\nranLongerThan = "500ms"\ndo.notify = "phone"\n'
const LOST = '[[reaction]]\nname = "lost"\non = ["member:dead", "member:alive"]\ndo.notify = "phone"\n'

const cli = (node: string, ...args: string[]): Promise<string> => mesh.get(node).cli(args)
const view = async (node: string): Promise<ReactionsView> =>
  JSON.parse(await cli(node, 'reactions', '--json'))
const texts = (): readonly string[] => phone.posts.map(({ body }) => body.text)
const counts = async (node: string, name: string): Promise<Readonly<Record<string, number>>> => {
  const { rules, channels } = await view(node)
  return [...rules, ...channels].find((one) => one.name === name)?.counts ?? {}
}
const laptopAtDesk = async (): Promise<NodeView | undefined> =>
  (JSON.parse(await cli('desk', 'nodes', '--json')) as NodeView[]).find(({ nodeId }) => nodeId === 'laptop')

async function give(node: string, rules: string): Promise<string> {
  const channel = `[[notify]]\nname = "phone"\ntype = "webhook"\nurl = "${url}/SECRET"\n`
  await writeFile(join(mesh.get(node).dataDir, 'populi.toml'), channel + rules)
  return cli(node, 'reload')
}

async function untilAllKnow(...ruling: string[]): Promise<void> {
  for (const { name } of mesh.nodes)
    await expect
      .poll(async () => (await view(name)).others.toSorted())
      .toEqual(ruling.filter((other) => other !== name))
}

test('3 machines: a rule on one tells of a long task between the other two', async () => {
  expect(await give('desk', LONG + LOST)).toBe('2 rules and 1 channel are in force.\n')
  await untilAllKnow('desk')
  await cli('desk', 'reactions', 'send', 'phone')
  await cli('laptop', 'run', '--on', 'attic', '--', 'sleep', '2')
  await expect
    .poll(texts)
    .toEqual([
      'This is a test message from desk.',
      expect.stringMatching(/^"sleep" has completed on attic after \d/),
    ])
  await expect.poll(() => cli('desk', 'audit')).toMatch(/rule long +message.send/)
  const [facade] = JSON.parse(await cli('desk', 'status', '--json')).facadeUrls
  expect(await (await fetch(`${facade}/metrics`)).text()).toMatch(
    /^populi_reactions_total\{.*rule="long",outcome="fired".*\} 1$/m,
  )
})

test('3 machines: the end of a task is told while its laptop sleeps, not again when it wakes, and the nap is no news', async () => {
  await give('laptop', LONG + LOST)
  await untilAllKnow('desk', 'laptop')
  expect(await cli('laptop', 'reactions', 'test', '--since', '7d')).toMatch(
    /long +fired +"sleep" has completed/,
  )
  const gate = join(mesh.folder, 'gate')
  const script = 'echo begun; until [ -e "$0" ]; do sleep 0.1; done'
  const task = (await cli('laptop', 'submit', '--on', 'attic', '--', 'sh', '-c', script, gate)).trim()
  await expect.poll(() => cli('laptop', 'logs', task)).toContain('begun')
  process.kill(mesh.get('laptop').pid, 'SIGSTOP')
  await expect.poll(() => counts('desk', 'lost')).toMatchObject({ laptop: 1 })
  await writeFile(gate, '')
  await expect.poll(texts).toHaveLength(1)
  process.kill(mesh.get('laptop').pid, 'SIGCONT')
  await expect.poll(() => counts('laptop', 'phone')).toMatchObject({ elsewhere: 1, sent: 0 })
  await expect.poll(laptopAtDesk).toMatchObject({ status: 'alive' })
  expect(texts()).toEqual([expect.stringMatching(/^"sh" has completed on attic/)])
})

test('3 machines: muting reaches the others, and a machine without rules shows it too', async () => {
  await cli('desk', 'reactions', 'mute', '8h')
  await expect.poll(() => cli('attic', 'top', '--once')).toMatch(/rules of laptop are muted/)
  await cli('attic', 'reactions', 'unmute')
  await expect.poll(async () => (await view('desk')).warnings).toEqual([])
})

test('3 machines: a rule acts once and not for its own task, and a wrong file leaves it in force', async () => {
  const file = join(mesh.folder, 'ran')
  const run = `run = ["sh", "-c", "echo $POPULI_EVENT_NODE >> $0; exit 1", "${file}"]`
  await give('laptop', '')
  await give(
    'desk',
    `[[reaction]]\nname = "mend"\non = "task:failed"\ndo = { ${run}, drain = "laptop", speak = "false", notify = "phone" }`,
  )
  await expect(give('desk', '[[reaction]]\non = "nothing"')).rejects.toThrow(/line 6 of/)
  await cli('desk', 'submit', '--on', 'attic', '--', 'false')
  await expect.poll(() => counts('desk', 'mend')).toMatchObject({ fired: 1, recursion: 1, failed: 1 })
  expect(await readFile(file, 'utf8')).toBe('attic\n')
  expect(await laptopAtDesk()).toMatchObject({ orders: { maintenance: true } })
  expect(texts()).toEqual([expect.stringMatching(/with exit code 1/)])
})

test('3 machines: the message about a killed one waits for its server, over a crash and a start with a wrong rule', async () => {
  await give('desk', `${LOST}node = "attic"\nlasts = "1s"`)
  phone.status = 503
  await mesh.get('attic').end('SIGKILL')
  await expect.poll(() => cli('desk', 'status')).toContain('HTTP status 503')
  // This command returns when the state of the rules is on disk.
  await cli('desk', 'reactions', 'unmute')
  await expect(give('desk', '[[reaction]]')).rejects.toThrow()
  await mesh.get('desk').end('SIGKILL')
  phone.status = 200
  await mesh.get('desk').up()
  expect(await cli('desk', 'status')).toContain('no rule is in force')
  await give('desk', LONG)
  await expect.poll(texts).toEqual([expect.stringMatching(/^attic does not answer any more\./)])
  expect(await mesh.log('desk')).not.toContain('SECRET')
})
