/** What a data folder has since version 0.2 beside tasks and leases: schedules, files, artifacts, switches and the state of rules. And backups. */

import { existsSync } from 'node:fs'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { z } from 'zod'
import { freePorts } from '../../bootstrap/bench/contestant.ts'
import { controlClient } from '../../bootstrap/testbeds/control-client.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { SINCE_0_2 } from '../../bootstrap/testbeds/released/releases.ts'
import { untilLeader } from '../e2e/support/conditions.ts'
import { Receiver } from '../features/reactions/support.ts'
import { type Machine, PATIENT } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'
import { selectOldestAndNewest } from './support/tested-releases.ts'

const STEP_MS = 600_000

const rulesFor = (url: string): string => `
[[notify]]
name = "phone"
type = "webhook"
url = "${url}"

[[reaction]]
name = "failed"
on = "task:failed"
cooldown = "6h"
do.notify = "phone"
`

/** The stored fields of `populi schedule show`. */
const scheduleShape = z.object({
  version: z.number(),
  author: z.string(),
  settings: z.looseObject({}),
  runs: z.array(z.looseObject({})),
  olderVersions: z.array(z.looseObject({})),
})
const backupShape = z.object({ rows: z.record(z.string(), z.number()), digest: z.string() })
const rulesShape = z.looseObject({
  mutedUntilUnixMs: z.number().nullish(),
  rules: z.array(z.looseObject({ name: z.string(), counts: z.record(z.string(), z.number()) })),
})

const TESTED = selectOldestAndNewest(SINCE_0_2)

describe.each(TESTED)('what version $version has stored, after SIGKILL and an upgrade', (release) => {
  const phone = new Receiver()
  let released: ReleasedMachines
  /** The submitter and the only voter. */
  let desk: Machine
  /** The worker. */
  let attic: Machine
  let project: string
  /** Its results wait on attic, because it was cancelled. */
  let cancelled: string
  let schedule: object
  let mutedUntilUnixMs: number | null | undefined
  let backup: z.output<typeof backupShape>

  const withFiles = (command: string, script: string): Promise<string> =>
    desk.cli([command, '--files', '--on', 'attic', '--', 'sh', '-c', script], '', project)

  const untilPrinted = (args: readonly string[], text: string): Promise<void> =>
    vi.waitFor(async () => expect(await desk.cli(args)).toContain(text), PATIENT)

  async function withBackup(machine: Machine, ...command: readonly string[]) {
    const args = [...command, join(released.folder, 'mesh.backup'), '--json', '--passphrase-file', '-']
    return backupShape.parse(JSON.parse(await machine.cli(args, 'tiger maple canoe violin\n')))
  }

  async function storeSchedule(): Promise<void> {
    const add = ['schedule', 'add', 'note', '--cron', '0 0 29 2 *', '--on', 'attic']
    await desk.cli([...add, '--', 'echo', 'first'])
    await desk.cli(['schedule', 'run', '-f', 'note'])
    await desk.cli([...add, '--replace', '--', 'echo', 'second'])
    await untilPrinted(['schedule', 'show', 'note'], 'completed')
    schedule = await desk.json(scheduleShape, ['schedule', 'show', 'note'])
    expect(schedule).toMatchObject({ runs: [{}], olderVersions: [{ version: 1 }] })
  }

  async function storeFiles(): Promise<void> {
    await mkdir(project)
    await writeFile(join(project, 'data'), 'weights\n')
    // A virtual environment stays in the copy at the worker, and is never transferred.
    const script = 'mkdir .venv; echo kept > .venv/mark; cp data model; echo 0.25 > "$POPULI_ARTIFACTS/loss"'
    cancelled = (await withFiles('submit', `${script}; sleep 600`)).trim()
    await untilPrinted(['artifacts', cancelled, 'loss'], '0.25')
    await desk.cli(['cancel', cancelled])
    await untilPrinted(['files', '--on', 'attic'], `results of task ${cancelled}`)
  }

  async function storeRules(): Promise<void> {
    phone.status = 503
    await writeFile(join(desk.dataDir, 'populi.toml'), rulesFor(await phone.listen()))
    await desk.cli(['reload'])
    await desk.submit(['--on', 'desk'], 'exit 4')
    await untilPrinted(['status'], 'HTTP status 503')
    // This command returns when the state of the rules is on disk.
    await desk.cli(['reactions', 'mute', '8h'])
    mutedUntilUnixMs = (await desk.json(rulesShape, ['reactions'])).mutedUntilUnixMs
    expect(mutedUntilUnixMs).toBeGreaterThan(0)
  }

  beforeAll(async () => {
    released = await ReleasedMachines.of(release)
    // Both nodes stop at the same time, and find each other again only if one keeps its address.
    const [port] = await freePorts(1)
    desk = released.add('desk', released.program, port)
    attic = released.add('attic')
    project = join(released.folder, 'project')
    await formMesh(desk, [attic], () => undefined)
    await desk.expectRuns(attic)
    await Promise.all([storeSchedule(), storeFiles()])
    await storeRules()
    await desk.cli(['switch', 'clients', 'off'])
    backup = await withBackup(desk, 'backup')
    await Promise.all([desk, attic].map((machine) => machine.end('SIGKILL')))
    phone.status = 200
    for (const machine of [desk, attic]) machine.install(TODAY)
    await Promise.all([desk.up(), attic.up()])
    await desk.expectRuns(attic)
  }, STEP_MS)

  afterAll(async () => {
    await released?.end()
    phone.close()
  }, STEP_MS)

  async function expectSwitchedOff({ dataDir }: Machine): Promise<void> {
    const { switches } = await controlClient(dataDir).switches({})
    expect(switches).toContainEqual(expect.objectContaining({ name: 'clients', on: false }))
  }

  it('2 real nodes: a schedule has its versions, its run and the output, and runs again', async () => {
    expect(await desk.json(scheduleShape, ['schedule', 'show', 'note'])).toMatchObject(schedule)
    expect(await desk.cli(['schedule', 'logs', 'note'])).toBe('first\n')
    expect(await desk.cli(['schedule', 'run', '-f', 'note'])).toBe('second\n')
  })

  it('2 real nodes: artifacts and waiting results can be fetched, and the worker uses its copy of the folder again', async () => {
    expect(await desk.cli(['artifacts', cancelled, 'loss'])).toBe('0.25\n')
    expect(existsSync(join(project, 'model'))).toBe(false)
    await desk.cli(['files', cancelled, '--get'])
    expect(await readFile(join(project, 'model'), 'utf8')).toBe('weights\n')
    expect(await withFiles('run', 'cat .venv/mark')).toBe('kept\n')
  })

  it('2 real nodes: rules are still muted, a waiting message is delivered, and a cooldown holds', async () => {
    const view = () => desk.json(rulesShape, ['reactions'])
    expect(await view()).toMatchObject({ mutedUntilUnixMs })
    await desk.cli(['reactions', 'unmute'])
    const texts = () => phone.posts.map(({ body }) => body.text)
    await expect.poll(texts, PATIENT).toEqual([expect.stringContaining('exit code 4')])
    await desk.submit(['--on', 'desk'], 'exit 4')
    await expect.poll(view, PATIENT).toMatchObject({ rules: [{ counts: { cooldown: 1, fired: 0 } }] })
  })

  it('2 real nodes: a kill switch is still off', () => expectSwitchedOff(desk))

  it('1 real node: today’s version restores the backup with all rows, the settings and the switches', async () => {
    await Promise.all([desk, attic].map((machine) => machine.end('SIGKILL')))
    const restored = released.add('new-disk', TODAY)
    expect(backup.rows).toMatchObject({ roster: 2, schedule: 1 })
    expect(await withBackup(restored, 'restore', '--yes')).toEqual(backup)
    await restored.up()
    await untilLeader([restored], 'desk')
    expect(await restored.json(scheduleShape, ['schedule', 'show', 'note'])).toMatchObject(schedule)
    expect(await restored.json(rulesShape, ['reactions'])).toMatchObject({ rules: [{ name: 'failed' }] })
    await expectSwitchedOff(restored)
  })
})
