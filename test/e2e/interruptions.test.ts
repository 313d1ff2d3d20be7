/** Checks each cell of the table "What survives what" on real nodes. The bold words of the manual are the expectations. */
import { existsSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import type { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { untilAllSee, untilConnected, untilLeader, untilTask, untilTerminated } from './support/conditions.ts'
import { TestMesh } from './support/mesh.ts'
import { isInstalled, TestWindow } from './support/window.ts'

const PAGE = readFileSync(new URL('../../docs/guides/interruptions.md', import.meta.url), 'utf8')
const COLUMNS = ['run', 'submit', 'shell', 'schedule'] as const
const ROWS = [...PAGE.matchAll(/^\| ([^|]+) \| (\*\*.*)$/gm)].map(([, event = '', cells = '']) => ({
  event,
  cells: [...cells.matchAll(/\*\*(.+?)\*\*/g)].map(([, fate = ''], at) => ({
    kind: COLUMNS[at] ?? '',
    fate,
  })),
}))

/** The exceptions that the cells and the text below the table name. */
const EXCEPTIONS: Record<string, { kind: string; fate: string }[]> = {
  'You close the lid': [{ kind: 'run --files', fate: 'goes on' }],
  'The node of desk restarts': [{ kind: 'run --files', fate: 'goes on' }],
  'Desk reboots': [
    { kind: 'submit --keeper nas', fate: 'ends' },
    { kind: 'submit --keeper nas --retries 1', fate: 'starts again' },
    { kind: 'submit --keeper nas --checkpoint saved', fate: 'starts again' },
  ],
}

const OUTCOMES: Record<string, string> = {
  'goes on': 'completed',
  'starts again': 'completed',
  ends: 'failed',
  disconnects: 'failed',
  waits: 'open',
}

let mesh: TestMesh
let nas: DemoNode
let desk: DemoNode
let laptop: DemoNode

/** A command on desk that notes each of its starts, and succeeds when the test lets it. */
class Work {
  private readonly folder = mkdtempSync(join(mesh.folder, 'work-'))
  private readonly name = basename(this.folder).toLowerCase()
  private window: TestWindow | undefined

  /** The id of its task, once for each start. */
  get starts(): string[] {
    const file = join(this.folder, 'starts')
    return existsSync(file) ? (readFileSync(file, 'utf8').match(/\d+/g) ?? []) : []
  }

  async start(kind: string): Promise<void> {
    const { folder, name } = this
    const script = `echo $POPULI_TASK_ID >>${folder}/starts; until [ -e ${folder}/go ]; do sleep 0.2; done`
    if (kind === 'schedule') {
      await laptop.cli([
        'schedule',
        'add',
        name,
        '--cron',
        '* * * * * *',
        '--on',
        'desk',
        '--',
        'sh',
        '-c',
        script,
      ])
    } else {
      const command =
        kind === 'shell' ? '$POPULI shell desk' : `$POPULI ${kind} --on desk -- sh -c '${script}'`
      this.window = await TestWindow.open(folder, 'window', laptop.dataDir)
      await this.window.enter(
        `cd ${mkdtempSync(join(folder, 'project-'))}; ${command}; echo "ended with $?."`,
      )
      if (kind === 'shell') await this.window.enter(`${script}; exit`)
    }
    await expect.poll(() => this.starts).toHaveLength(1)
    if (kind === 'schedule') await laptop.cli(['schedule', 'pause', name])
  }

  finish(): void {
    writeFileSync(join(this.folder, 'go'), '')
  }

  /** What the user sees on the laptop. */
  async outcome(kind: string): Promise<string> {
    if (kind.startsWith('submit')) {
      const { state, endedUnixMs } = JSON.parse(await laptop.cli(['task', this.starts[0] ?? '', '--json']))
      return endedUnixMs === null ? 'open' : state
    }
    if (this.window === undefined)
      return /desk +(completed|failed)/.exec(await laptop.cli(['schedule', 'show', this.name]))?.[1] ?? 'open'
    const code = /ended with (\d+)\.$/m.exec(await this.window.screen())?.[1]
    return code === undefined ? 'open' : code === '0' ? 'completed' : 'failed'
  }

  async close(): Promise<void> {
    this.finish()
    await this.window?.end()
  }
}

async function restart(node: DemoNode, stopped: Promise<void>): Promise<void> {
  await stopped
  await node.up()
  await untilConnected(mesh.nodes)
}

const EVENTS: Record<string, (run: Work | undefined) => Promise<void>> = {
  'You close the lid': async (run) => {
    laptop.signal('SIGSTOP')
    await untilAllSee([nas, desk], 'laptop', { status: 'dead' })
    await untilTerminated(run?.starts[0] ?? '')
    laptop.signal('SIGCONT')
  },
  'Your node restarts': () => restart(laptop, laptop.crash()),
  'The node of desk restarts': () => restart(desk, desk.crash()),
  'Desk reboots': () => restart(desk, desk.end('SIGKILL')),
  'Desk is lost': async () => {
    await desk.end('SIGKILL')
    await untilAllSee([nas, laptop], 'desk', { status: 'dead' })
    // Only the lease of the shell, which lasts an hour, is left.
    await expect.poll(async () => JSON.parse(await nas.cli(['leases', '--json']))).toHaveLength(1)
  },
}

test('the table has a cell for each event and each kind of work', () => {
  expect(ROWS.map(({ event, cells }) => [event, cells.length])).toEqual(
    Object.keys(EVENTS).map((event) => [event, COLUMNS.length]),
  )
})

describe.skipIf(!isInstalled('tmux'))('3 real nodes', () => {
  beforeAll(async () => {
    const env = (name: string) => ({
      POPULI_LEASE_TTL_MS: '30000',
      ...(name === 'laptop' && { VOX_MESH_DEVICE_CLASS: 'laptop' }),
    })
    mesh = await TestMesh.form(['nas', 'desk', 'laptop'], env)
    ;[nas, desk, laptop] = [mesh.get('nas'), mesh.get('desk'), mesh.get('laptop')]
  })
  afterAll(() => mesh?.end())

  test.each(ROWS)('$event', async ({ event, cells }) => {
    // Only here must a lease outlast the event, however slow the restart is.
    if (event === 'Your node restarts') {
      await laptop.crash()
      await laptop.up('--lease-ttl-ms', '3600000')
    }
    await untilConnected(mesh.nodes)
    await untilLeader(mesh.nodes)
    const cases = [...cells, ...(EXCEPTIONS[event] ?? [])].map((cell) => ({ ...cell, work: new Work() }))
    for (const { work } of cases) onTestFinished(() => work.close())
    for (const { kind, work } of cases) await work.start(kind)

    await EVENTS[event]?.(cases[0]?.work)

    for (const { kind, fate, work } of cases) {
      if (fate === 'ends') await untilTerminated(work.starts[0] ?? '')
      else work.finish()
      const message = `${kind} ${fate}`
      await expect.poll(() => work.outcome(kind), { message }).toBe(OUTCOMES[fate])
      if (fate === 'disconnects') await untilTask(laptop, work.starts[0] ?? '', { state: 'completed' })
      expect(work.starts, message).toHaveLength(fate === 'starts again' ? 2 : 1)
    }
  })
})
