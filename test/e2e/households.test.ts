/**
 * Promise P10 with real processes: households get through a night in which machines are off for longer than a lease.
 * Each household plays one way of going off, and with `npm run test:nights` all three.
 */
import { existsSync } from 'node:fs'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { z } from 'zod'
import type { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { isShortRun } from '../nightly.ts'
import { OWN_LOGIN, TestMesh, taskShape } from './support/mesh.ts'
import { isInstalled, TestWindow } from './support/window.ts'

const TTL_MS = 4000
const DUE_EVERY_S = 2
/** Due times that pass before the commands may end, so that every lease has run out. */
const DUE_TIMES_OF_A_NIGHT = (2 * TTL_MS) / 1000 / DUE_EVERY_S

/** `$0` is the folder of the night, and `$1` the name of the job. */
const JOB = `echo $1 >> "$0/starts"; until [ -e "$0/dawn" ]; do sleep 0.1; done
echo "$1 done"; [ -e input ] && cp input result; echo $1 >> "$0/ends"`

const WAYS = ['SIGSTOP', 'SIGTERM', 'SIGKILL'] as const
type Way = (typeof WAYS)[number]

interface Household {
  readonly title: string
  /** The first is the founder. */
  readonly machines: readonly string[]
  readonly voters: readonly string[]
  readonly worker: string
  /** Machines that stay on besides the worker. */
  readonly awake?: readonly string[]
  /** Where detached tasks are submitted. It is off at night, unless it is the worker. */
  readonly submitter: string
  readonly way: Way
}

const HOUSEHOLDS: readonly Household[] = [
  {
    title: 'desktop (founder) and laptop',
    machines: ['desk', 'laptop'],
    voters: ['desk'],
    worker: 'desk',
    submitter: 'laptop',
    way: 'SIGKILL',
  },
  {
    title: 'laptop (founder) and desktop',
    machines: ['laptop', 'desk'],
    voters: ['desk'],
    worker: 'desk',
    submitter: 'laptop',
    way: 'SIGTERM',
  },
  {
    title: 'laptop while the only voter is off',
    machines: ['desk', 'laptop'],
    voters: ['desk'],
    worker: 'laptop',
    submitter: 'desk',
    way: 'SIGKILL',
  },
  {
    title: 'desktop and two laptops',
    machines: ['laptop', 'laptop2', 'desk'],
    voters: ['desk'],
    worker: 'desk',
    submitter: 'laptop',
    way: 'SIGSTOP',
  },
  {
    title: 'desktop and two laptops that vote',
    machines: ['laptop', 'laptop2', 'desk'],
    voters: ['desk', 'laptop', 'laptop2'],
    worker: 'desk',
    submitter: 'laptop',
    way: 'SIGSTOP',
  },
  {
    title: 'four machines, two voters off',
    machines: ['desk', 'nas', 'attic', 'shed'],
    voters: ['attic', 'desk', 'nas'],
    worker: 'shed',
    awake: ['attic'],
    submitter: 'desk',
    way: 'SIGTERM',
  },
]

const runs = z.looseObject({ runs: z.array(z.looseObject({ state: z.string() })) })

const linesOf = async (path: string) =>
  (await readFile(path, 'utf8').catch(() => '')).split('\n').filter(Boolean)

describe.each(isShortRun() ? HOUSEHOLDS.slice(0, 1) : HOUSEHOLDS)('$title', (household) => {
  let mesh: TestMesh
  let window: TestWindow | undefined

  beforeAll(async () => {
    const { machines, voters } = household
    const environmentOf = (name: string) => ({
      ...OWN_LOGIN,
      POPULI_LEASE_TTL_MS: `${TTL_MS}`,
      VOX_MESH_DEVICE_CLASS: name.startsWith('laptop') ? 'laptop' : 'desktop',
      ...(voters.length > 1 && { POPULI_VOTER: voters.includes(name) ? 'auto' : 'never' }),
    })
    mesh = await TestMesh.form(machines, environmentOf, voters.length)
  })

  afterAll(async () => {
    await window?.end()
    await mesh?.end()
  })

  const isWhole = async (node: DemoNode) => {
    const { authority, members } = await node.status()
    const hasVoters = `${authority.voters.toSorted()}` === `${household.voters}`
    return hasVoters && !!authority.leader && members.alive === household.machines.length
  }

  it.each(process.env.ALL_NIGHTS ? WAYS : [household.way])('the others get %s', async (way) => {
    for (const node of mesh.nodes) await expect.poll(() => isWhole(node)).toBe(true)
    const { worker, awake = [] } = household
    const submitter = mesh.get(household.submitter)
    const nightOwl = mesh.get(awake[0] ?? worker)
    const sleepers = mesh.nodes.filter(({ name }) => name !== worker && !awake.includes(name))
    const night = join(mesh.folder, way)
    const project = join(night, 'project')
    await mkdir(project, { recursive: true })
    await writeFile(join(project, 'input'), way)
    await writeFile(join(night, 'job'), JOB)
    const job = (name: string) => ['--', 'sh', '-c', JOB, night, name]
    const submit = async (from: DemoNode, name: string, ...options: string[]) =>
      [name, from, (await from.cli(['submit', ...options, ...job(name)], '', project)).trim()] as const
    const run = (name: string) => {
      const printed = nightOwl.cli(['run', '--on', worker, ...job(name)])
      printed.catch(() => undefined)
      return printed
    }
    const dueTimes = () => linesOf(join(night, 'due'))
    const haveStarted = (names: readonly string[]) =>
      expect.poll(async () => (await linesOf(join(night, 'starts'))).toSorted()).toEqual(names.toSorted())

    // Evening.
    const schedule = way.toLowerCase()
    const cron = ['--cron', `*/${DUE_EVERY_S} * * * * *`, '--on', worker]
    const notice = ['--', 'sh', '-c', 'echo $POPULI_DUE_TIME >> "$0/due"', night]
    await submitter.cli(['schedule', 'add', schedule, ...cron, ...notice])
    const submitted = [
      await submit(submitter, 'submit', '--on', worker),
      await submit(submitter, 'files', '--on', worker, '--files'),
    ]
    const attached = [run('run')]
    const names = ['submit', 'files', 'run']
    if (isInstalled('tmux')) {
      window = await TestWindow.open(mesh.folder, `window-${way}`, submitter.dataDir)
      await window.enter(`$POPULI shell ${worker}; echo "= $?"`)
      await window.enter(`sh -c "$(cat ${night}/job)" ${night} shell`)
      names.push('shell')
    }
    await haveStarted(names)
    await expect.poll(async () => (await dueTimes()).length).toBeGreaterThan(0)

    // Night.
    await Promise.all(sleepers.map((node) => (way === 'SIGSTOP' ? node.signal(way) : node.end(way))))
    const atDusk = (await dueTimes()).length
    await expect.poll(async () => (await dueTimes()).length).toBeGreaterThan(atDusk + DUE_TIMES_OF_A_NIGHT)
    submitted.push(await submit(nightOwl, 'late-submit', '--on', worker))
    attached.push(run('late-run'))
    names.push('late-submit', 'late-run')
    await haveStarted(names)
    await writeFile(join(night, 'dawn'), '')
    expect(await Promise.all(attached)).toEqual(['run done\n', 'late-run done\n'])
    await expect.poll(() => linesOf(join(night, 'ends'))).toHaveLength(names.length)
    expect(existsSync(join(project, 'result'))).toBe(false)

    // Morning.
    await Promise.all(sleepers.map((node) => (way === 'SIGSTOP' ? node.signal('SIGCONT') : node.up())))
    for (const [name, from, id] of submitted) {
      await from.cli(['wait', id])
      expect(await from.json(taskShape, ['task', id])).toMatchObject({
        state: 'completed',
        node: worker,
        starts: 1,
        finalResults: 1,
      })
      expect(await from.cli(['logs', id])).toBe(`${name} done\n`)
    }
    expect(await readFile(join(project, 'result'), 'utf8')).toBe(way)
    await window?.shows(/^shell done$/m)
    await window?.enter('exit 7')
    await window?.shows(/^= 7$/m)
    await window?.end()
    await haveStarted(names)

    await expect.poll(() => isWhole(submitter)).toBe(true)
    await submitter.cli(['schedule', 'pause', schedule])
    const listed = async () => (await submitter.json(runs, ['schedule', 'show', schedule])).runs
    await expect.poll(listed).toContainEqual(expect.objectContaining({ state: 'completed' }))
    const due = await dueTimes()
    expect(due).toEqual([...new Set(due)].toSorted())
  })
})
