/** A machine that is short of memory or of time. `npm run test:power` has the same on a kernel that really runs out. */

import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest'
import type { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { findControlSocket } from '../../src/node/control/control-socket.ts'
import { readOomScoreAdj, serviceResultPath } from '../../src/os/index.ts'
import { NIGHTLY } from '../nightly.ts'
import { processesOf, untilConnected } from './support/conditions.ts'
import { TestMesh } from './support/mesh.ts'

let mesh: TestMesh
let desk: DemoNode
let nas: DemoNode

beforeAll(async () => {
  mesh = await TestMesh.form(['desk', 'nas'])
  desk = mesh.get('desk')
  nas = mesh.get('nas')
})
beforeEach(() => untilConnected(mesh.nodes))
afterAll(() => mesh?.end())

async function submit(options: readonly string[], script = 'echo begun; sleep 1000'): Promise<string> {
  const id = (await desk.cli(['submit', '--on', 'desk', ...options, '--', 'sh', '-c', script])).trim()
  onTestFinished(async () => void (await desk.call(['cancel', id])))
  await expect.poll(() => desk.cli(['logs', id])).not.toBe('')
  return id
}

it('2 real nodes: a command starts with a higher OOM score than the node, which rises when another reserves more', async () => {
  const small = await submit(['--memory', '50MiB'], 'cat /proc/self/oom_score_adj; sleep 1000')
  expect(Number(await desk.cli(['logs', small]))).toBeGreaterThan(readOomScoreAdj(desk.pid))
  const large = await submit(['--memory', '1GiB'])
  const scores = async (id: string) => (await processesOf(id)).map(readOomScoreAdj)
  await expect
    .poll(async () => Math.min(...(await scores(small))) - Math.max(...(await scores(large))))
    .toBeGreaterThan(0)
})

it('2 real nodes: logs waits for a machine that is too slow for a list of tasks', NIGHTLY, async () => {
  const id = await submit(['--name', 'train'])
  desk.signal('SIGSTOP')
  onTestFinished(() => desk.signal('SIGCONT'))
  const answers = Promise.all([id, 'train'].map((typed) => nas.call(['logs', typed])))
  expect((await nas.call(['tasks', '--mesh'])).err).toMatch(/desk are missing/)
  desk.signal('SIGCONT')
  expect(await answers).toMatchObject([{ out: 'begun\n', err: '' }, { out: 'begun\n' }])
})

it('2 real nodes: a node that stops sends SIGTERM before it waits for a client, and starts the task again only when it is back', async () => {
  const trace = join(mesh.folder, 'trace')
  await submit(
    ['--grace', '5m'],
    `trap 'echo term >>${trace}; exit 1' TERM; echo start | tee -a ${trace}; sleep 1000 & wait`,
  )
  const client = connect(await findControlSocket(desk.dataDir)).on('error', () => undefined)
  client.write('POST /v1/task-name HTTP/1.1\r\nhost: x\r\nexpect: 100-continue\r\ncontent-length: 9\r\n\r\n')
  await once(client, 'data')
  const atClose = once(client, 'close').then(() => readFile(trace, 'utf8'))
  await desk.end('SIGTERM')
  const afterStop = await readFile(trace, 'utf8')
  await desk.up()
  expect([await atClose, afterStop]).toEqual(['start\nterm\n', 'start\nterm\n'])
  await expect.poll(() => readFile(trace, 'utf8')).toBe('start\nterm\nstart\n')
})

it("2 real nodes: a task that has ended with its node names systemd's watchdog", NIGHTLY, async () => {
  const id = await submit([], 'echo $PPID; sleep 1000')
  const guardian = Number(await desk.cli(['logs', id]))
  await desk.end('SIGKILL')
  process.kill(guardian, 'SIGKILL')
  await writeFile(serviceResultPath(desk.dataDir), 'watchdog\n')
  await desk.up()
  await expect.poll(() => desk.cli(['task', id, '--json'])).toContain('because it did not respond')
  expect(existsSync(serviceResultPath(desk.dataDir))).toBe(false)
})
