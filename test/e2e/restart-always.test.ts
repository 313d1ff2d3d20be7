/** `--restart always` on real nodes. The tasks are typed on a laptop, and kept by another machine. */

import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { globSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest'
import { PYTHON } from '../../bootstrap/python/environment.ts'
import { readCopyState } from '../../src/features/files/process/copies/state-file.ts'
import { untilConnected, untilTask } from './support/conditions.ts'
import { TestMesh, typedIn } from './support/mesh.ts'

const hasJupyter = spawnSync(PYTHON, ['-c', 'import jupyter_server']).status === 0
if (!hasJupyter) process.stderr.write('The test with Jupyter is left out: type bootstrap/python/install.sh\n')

/** Jupyter needs more than a minute to start on a busy machine. */
const JUPYTER_START = { timeout: 300_000, interval: 500 }

let mesh: TestMesh
let project: string

beforeAll(async () => {
  mesh = await TestMesh.form(['nas', 'laptop', 'desk'], () => ({ POPULI_LEASE_TTL_MS: '120000' }))
})
afterAll(() => mesh?.end())
beforeEach(async () => {
  project = mkdtempSync(join(mesh.folder, 'project-'))
  await untilConnected(mesh.nodes)
})

const read = (name: string) => readFileSync(join(project, name), 'utf8')
const heldCopies = () =>
  globSync(join(mesh.get('desk').dataDir, 'files/workspaces/*/.populi/state')).flatMap(
    (file) => readCopyState(file)?.holders,
  )

async function populi(...args: string[]): Promise<string> {
  const { code, out, err } = await typedIn(project, mesh.get('laptop'), args)
  expect(code, err).toBe(0)
  return out
}

const submit = async (keeper: string, ...rest: string[]) =>
  (
    await populi('submit', '--on', 'desk', '--keeper', keeper, '--restart', 'always', '--files', ...rest)
  ).trim()

async function reboot(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
  await mesh.get('desk').end(signal)
  await mesh.get('desk').up()
}

it.each(['here', 'desk'])(
  '3 real nodes, keeper %s: the folder survives exits, a crash, other tasks and a cleanup',
  async (keeper) => {
    writeFileSync(join(project, 'rows'), 'x')
    const id = await submit(
      keeper,
      '--',
      'sh',
      '-c',
      'printf x >>rows; cat rows; echo; [ $(cat rows) = xxx ] && sleep 600',
    )
    await expect.poll(() => populi('logs', id)).toBe('xx\nxxx\n')
    expect(await populi('exec', id, '--', 'cat', 'rows')).toBe('xxx')
    await reboot('SIGKILL')
    await untilConnected(mesh.nodes)
    await populi('files', '--on', 'desk', '--delete')
    expect(await populi('run', '--on', 'desk', '--files', '--', 'cat', 'rows')).toBe('x')
    await expect.poll(() => populi('logs', id)).toContain('xx\nxxx\nxxxx\nxxxxx\n')
    await populi('files', id, '--get')
    await expect.poll(() => read('rows')).toContain('xxxxx')
    const longer = `${read('rows')}x`
    await expect.poll(() => populi('logs', id)).toContain(longer)
    await untilTask(mesh.get('laptop'), id, { reason: 'restart_pause' })
    await populi('cancel', id)
    await expect.poll(heldCopies).toEqual([])
    await populi('files', id, '--get')
    await expect.poll(() => read('rows')).toContain(longer)
  },
)

it.runIf(hasJupyter)(
  '3 real nodes: Jupyter has its notebook after twenty restarts of its machine',
  { timeout: 3_600_000 },
  async () => {
    const home = mkdtempSync(join(mesh.folder, 'home-'))
    const socketPath = join(home, 'sock')
    const call = async (method: string, body?: object) => {
      const sent = request({ socketPath, method, agent: false, path: '/api/contents/notes.ipynb?token=test' })
      const [response] = await once(sent.end(body && JSON.stringify(body)), 'response')
      return await json(response)
    }
    const server = [
      PYTHON,
      '-m',
      'jupyter_server',
      '--allow-root',
      `--sock=${socketPath}`,
      '--IdentityProvider.token=test',
    ]
    // The worker has this Python, and would otherwise install all of its packages again.
    const id = await submit('nas', '--no-environment', '--env', `HOME=${home}`, '--', ...server)
    await untilTask(mesh.get('nas'), id, { state: 'running' })
    const cells: object[] = []
    const content = { cells, metadata: {}, nbformat: 4, nbformat_minor: 4 }
    await expect
      .poll(() => call('PUT', { type: 'notebook', content }), JUPYTER_START)
      .toMatchObject({ name: 'notes.ipynb' })
    await mesh.get('laptop').end('SIGTERM')
    for (let count = 1; count <= 20; count++) {
      cells.push({ cell_type: 'markdown', metadata: {}, source: `before restart ${count}` })
      await call('PUT', { type: 'notebook', content })
      await reboot(count % 2 === 0 ? 'SIGKILL' : 'SIGTERM')
      await expect.poll(() => call('GET'), JUPYTER_START).toMatchObject({ content: { cells } })
    }
    await untilTask(mesh.get('nas'), id, { state: 'running', starts: 21 })
    await mesh.get('laptop').up()
    await untilConnected(mesh.nodes)
    await populi('cancel', id)
    await populi('files', id, '--get')
    await expect.poll(() => JSON.parse(read('notes.ipynb')).cells).toHaveLength(20)
    expect(heldCopies()).toEqual([])
  },
)
