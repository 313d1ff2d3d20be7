import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { BEFORE_0_2, RELEASES } from '../../bootstrap/testbeds/released/releases.ts'
import { isShortRun } from '../nightly.ts'
import { LegacyProgram } from './support/legacy-program.ts'
import { type Machine, PATIENT, type Past } from './support/machine.ts'
import { PrintingTask } from './support/printing-task.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

const STEP_MS = 600_000

describe.each(isShortRun() ? RELEASES.slice(-1) : RELEASES)(
  '3 real nodes of version $version, upgraded one after the other',
  (release) => {
    let released: ReleasedMachines
    let a: Machine
    let b: Machine
    let c: Machine
    let all: readonly Machine[]
    let legacy: LegacyProgram
    const pasts = new Map<Machine, Past>()
    /** Submitted on a. It runs on c while b and a are upgraded. */
    let steady: PrintingTask
    /** Submitted on b. It runs on c until c stops, and then on b. */
    let moving: PrintingTask
    /** Submitted on c. It waits for a, which is in maintenance until all nodes are upgraded. */
    let waiting: string

    beforeAll(async () => {
      released = await ReleasedMachines.of(release)
      a = released.add('a')
      b = released.add('b')
      c = released.add('c')
      all = [a, b, c]
      await formMesh(a, [b, c], () => undefined)
      await Promise.all([a.expectRuns(b), b.expectRuns(c), c.expectRuns(a)])
      legacy = await LegacyProgram.join(c, all)
      await released.add('d').join(a)
      await a.cli(['admin', 'retire', 'd', '--yes'])
      await b.cli(['admin', 'maintenance', 'a', '--reason', 'no guests'])
      steady = await PrintingTask.submit(a, ['--on', 'c'], join(released.folder, 'steady'))
      moving = await PrintingTask.submit(b, [], join(released.folder, 'moving'))
      waiting = await c.submit(['--on', 'a', '--fallback', 'none'], 'echo done at last')
      await Promise.all([steady.expectOn('c'), moving.expectOn('c')])
      for (const machine of all) pasts.set(machine, await machine.past())
    }, STEP_MS)

    afterAll(async () => {
      await legacy?.end()
      await released?.end()
    }, STEP_MS)

    const upgrade = async (machine: Machine): Promise<void> => {
      machine.install(TODAY)
      await machine.end('SIGTERM')
      await machine.up()
    }

    /** Checks that each machine sees the other two, and that one of the named machines leads. */
    async function expectLeader(...names: readonly string[]): Promise<void> {
      for (const machine of all)
        await vi.waitFor(async () => {
          const { authority, members } = await machine.status()
          expect(names).toContain(authority.leader)
          expect(authority.voters).toHaveLength(3)
          expect(members.alive).toBe(3)
        }, PATIENT)
    }

    async function expectAllAsBefore(): Promise<void> {
      for (const [machine, past] of pasts) pasts.set(machine, await machine.expectPast(past))
      await legacy.expectKnown()
      await c.expectWaits(waiting)
      await Promise.all([a.expectRuns(b), b.expectRuns(c)])
      await Promise.all([a.expectRuns(c), c.expectRuns(b)])
      await Promise.all([b.expectMaintenance(a), c.expectMaintenance(a)])
    }

    it(
      '1 of 3 is upgraded and an old node leads: nothing is lost, and old and new nodes run commands for each other',
      async () => {
        await upgrade(b)
        await expectLeader('a', 'c')
        if (BEFORE_0_2.includes(release)) {
          const forward = b.cli(['forward', 'c', `0:${new URL(c.facadeUrl).port}`])
          await expect(forward).rejects.toThrow('version of populi on c cannot forward ports')
        } else await b.expectForwards(c)
        await steady.expectRenewal(all)
        await moving.expectOn('c')
        await expectAllAsBefore()
      },
      STEP_MS,
    )

    it(
      '2 of 3 are upgraded: a task goes on during the upgrade of its submitter, which then has its whole output and result',
      async () => {
        await upgrade(a)
        await steady.expectRenewal(all)
        await steady.end()
        expect(await a.task(steady.id)).toMatchObject({ node: 'c', exitCode: 3, starts: 1, finalResults: 1 })
        expect(await a.cli(['logs', steady.id])).toBe(await steady.printed())
      },
      STEP_MS,
    )

    it(
      '2 of 3 are upgraded and a new node leads: nothing is lost, and a task moves from an old worker to a new one',
      async () => {
        // Only an upgraded node can lead while the old one is off.
        await c.end('SIGTERM')
        await vi.waitFor(
          async () => expect(['a', 'b']).toContain((await a.status()).authority.leader),
          PATIENT,
        )
        await moving.expectOn('b')
        await c.up()
        await expectLeader('a', 'b')
        await expectAllAsBefore()
      },
      STEP_MS,
    )

    it(
      '3 of 3 are upgraded: an order of an old node holds until it is lifted, each task ends once, and new features work',
      async () => {
        await upgrade(c)
        await moving.expectRenewal(all)
        await expectAllAsBefore()
        // The mesh refuses this while one of its nodes has version 0.1.
        await released.add('new-d', TODAY).join(a, 'd')
        await c.cli(['admin', 'maintenance', 'a', '--off'])
        await c.cli(['wait', waiting])
        expect(await c.task(waiting)).toMatchObject({ state: 'completed', node: 'a', finalResults: 1 })
        expect(await c.cli(['logs', waiting])).toBe('done at last\n')
        await moving.end()
        expect(await b.task(moving.id)).toMatchObject({ node: 'b', exitCode: 3, starts: 2, finalResults: 1 })
        expect(await b.cli(['logs', moving.id])).toMatch(await moving.printedLast())
      },
      STEP_MS,
    )
  },
)
