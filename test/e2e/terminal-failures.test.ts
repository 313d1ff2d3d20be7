/** What becomes of a shell on another machine when something between its window and it fails. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { z } from 'zod'
import type { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { untilTerminated } from './support/conditions.ts'
import { OWN_LOGIN, TestMesh } from './support/mesh.ts'
import { IN_ORDER, isInstalled, TestWindow } from './support/window.ts'

/** Does what editors do to a window, and stays. */
const FULL_SCREEN = String.raw`printf '\033[?1049h\033[?1000h\033[?1h\033=\033[?25lfull'; sleep 1000`

const tasks = z.array(z.looseObject({ taskId: z.string(), state: z.string(), leaseId: z.number().nullish() }))
const nodes = z.array(z.looseObject({ nodeId: z.string(), status: z.string(), remoteExecute: z.boolean() }))

describe.skipIf(!isInstalled('tmux'))('2 machines, a shell from desk on attic', () => {
  let mesh: TestMesh
  let desk: DemoNode
  let attic: DemoNode
  let window: TestWindow
  let task: string
  let opened = 0

  beforeAll(async () => {
    // A machine that was told by variables to lend itself does not obey `populi lend off`.
    mesh = await TestMesh.form(['desk', 'attic'], {
      ...OWN_LOGIN,
      VOX_ORCHESTRATOR_MESH_REMOTE_EXECUTE_EXPERIMENTAL: '',
      VOX_ORCHESTRATOR_MESH_REMOTE_LEASE_GATING_ENABLED: '',
    })
    desk = mesh.get('desk')
    attic = mesh.get('attic')
    await attic.cli(['lend', 'on'])
  })

  afterAll(() => mesh?.end())

  const newest = async () => (await desk.json(tasks, ['tasks'])).at(-1)

  beforeEach(async () => {
    opened += 1
    await expect.poll(async () => (await seen())?.remoteExecute).toBe(true)
    window = await TestWindow.open(mesh.folder, `window-${opened}`, desk.dataDir)
    const before = (await newest())?.taskId
    await window.enter(`sh -c 'echo $$ > ${mesh.folder}/pid; exec $POPULI shell attic'; echo "= $?"`)
    const running = async () => {
      const one = await newest()
      return one?.taskId !== before && one?.state
    }
    await expect.poll(running).toBe('running')
    task = (await newest())?.taskId ?? ''
    await window.enter('PS1="there> "; clear')
    await window.shows(/^there>/)
  })

  afterEach(() => window.end())

  /** What one of the nodes knows of the other. */
  const seen = async (by = desk) =>
    (await by.json(nodes, ['nodes'])).find(({ nodeId }) => nodeId === (by === desk ? 'attic' : 'desk'))

  const nothingIsLeft = (): Promise<void> => untilTerminated(task)

  const endsInOrder = async (): Promise<void> => {
    await window.shows(/^= [1-9]/m)
    await nothingIsLeft()
    expect(await window.modes()).toEqual(IN_ORDER)
    // Keys are shown and taken as before.
    await window.enter('echo $((20 + 3))')
    await window.shows(/^23$/m)
  }

  test('the process of the window is killed: nothing is left of an idle shell', async () => {
    process.kill(Number(await readFile(join(mesh.folder, 'pid'), 'utf8')), 'SIGKILL')
    await nothingIsLeft()
  })

  test('`attach` lists it on the other machine too', async () => {
    expect(await attic.cli(['attach'])).toContain(task)
  })

  test('~. ends it, and what follows here has a line of its own', async () => {
    await window.press('Enter')
    await window.type('~.')
    await window.shows(/^= 129$/m)
    await endsInOrder()
  })

  test.each(['SIGTERM', 'SIGKILL'] as const)(
    'the node of desk ends by %s and is started again: the shell goes on',
    async (signal) => {
      await window.enter('x=kept; echo set')
      await window.shows(/^set$/m)
      await desk.end(signal)
      await window.type('echo "it is')
      await desk.up()
      await window.enter(' $x"')
      await window.shows(/^it is kept$/m)
      await window.enter('exit 7')
      await endsInOrder()
    },
  )

  test.each(['attic', 'desk'])('%s sleeps for a while: the shell goes on', async (name) => {
    const [sleeper, other] = name === 'attic' ? [attic, desk] : [desk, attic]
    process.kill(sleeper.pid, 'SIGSTOP')
    await expect.poll(async () => (await seen(other))?.status).toBe('dead')
    await window.enter('echo typed $((40 + 2))')
    process.kill(sleeper.pid, 'SIGCONT')
    await window.shows(/^typed 42$/m)
    await window.enter('exit 7')
    await endsInOrder()
  })

  test.each([
    ['no longer lends itself', () => attic.cli(['lend', 'off']), () => attic.cli(['lend', 'on'])],
    [
      'is quarantined',
      async () => {
        await desk.cli(['admin', 'quarantine', 'attic'])
        // A quarantine that is lifted before attic has acted on it ends nothing.
        await nothingIsLeft()
      },
      () => desk.cli(['admin', 'quarantine', 'attic', '--off']),
    ],
    [
      'loses the lease',
      async () => desk.cli(['revoke', `${(await newest())?.leaseId}`]),
      async () => undefined,
    ],
    ['is killed', () => attic.end('SIGKILL'), () => attic.up()],
    ['is stopped', () => attic.cli(['down']), () => attic.up()],
  ])('attic %s: the shell ends', async (_, end, undo) => {
    await window.enter(FULL_SCREEN)
    await window.shows('full')
    await end()
    await undo()
    await window.shows(/^populi: task \d+ failed on attic: /m)
    await endsInOrder()
  })
})
