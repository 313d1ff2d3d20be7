import { appendFile, mkdtemp } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import { RELEASES } from '../../bootstrap/testbeds/released/releases.ts'
import { typedIn } from '../e2e/support/mesh.ts'
import { type Machine, PATIENT } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'
import { addWithFixedPort, upgradeTogether } from './support/upgrade-together.ts'

const STEP_MS = 600_000

it.each(RELEASES.filter(({ version }) => version.startsWith('0.2.')))(
  '2 real nodes: an admin of $version keeps trusting its submitter, and no later one',
  async (release) => {
    const released = await ReleasedMachines.of(release)
    onTestFinished(() => released.end())
    const desk = await addWithFixedPort(released, 'desk')
    const admit = async (name: string, program?: string): Promise<Machine> => {
      const invited = z.looseObject({ invite: z.string() })
      const { invite } = await vi.waitFor(
        () => desk.json(invited, ['invite', '--role', 'submitter']),
        PATIENT,
      )
      const machine = released.add(name, program)
      await machine.cli(['join', '-', '--node-id', name], invite)
      return machine
    }
    await desk.cli(['init', '--node-id', 'desk'])
    await desk.up()
    const ci = await admit('ci')
    await ci.up()
    await upgradeTogether([desk, ci])
    await admit('friend', TODAY)

    const readKey = ['run', '--on', 'desk', '--', 'test', '-r', `${desk.dataDir}/identity.key`]
    await vi.waitFor(() => ci.cli(readKey), PATIENT)
    expect(await desk.json(z.looseObject({}), ['guests'])).toMatchObject({
      submitters: [
        { nodeId: 'ci', isTrusted: true },
        { nodeId: 'friend', isTrusted: false },
      ],
    })
    await expect
      .poll(async () => (await typedIn(released.folder, desk, ['doctor'])).out, PATIENT)
      .toMatch(/submitter ci is trusted here/)
  },
  STEP_MS,
)

it.each(RELEASES.filter(({ version }) => version.startsWith('0.3.')))(
  '1 real node: a guest from $version keeps its reach until the owner chooses, and a later guest gets none',
  async (release) => {
    const released = await ReleasedMachines.of(release)
    onTestFinished(() => released.end())
    const desk = released.add('desk')
    const admit = async (name: string, program?: string): Promise<void> => {
      const invited = z.looseObject({ invite: z.string() })
      const { invite } = await vi.waitFor(
        () => desk.json(invited, ['invite', '--role', 'submitter']),
        PATIENT,
      )
      await released.add(name, program).cli(['join', '-', '--node-id', name], invite)
    }
    await desk.cli(['init', '--node-id', 'desk'])
    await appendFile(
      join(desk.dataDir, 'populi.toml'),
      `[paths]\ndata = "${await mkdtemp(join(released.folder, 'data-'))}"\n`,
    )
    await desk.up()
    await admit('early')
    await desk.end('SIGTERM')
    desk.install(TODAY)
    await desk.up()
    await admit('late', TODAY)
    expect(await desk.json(z.looseObject({}), ['guests'])).toMatchObject({
      submitters: [
        { nodeId: 'early', reaches: { paths: [{ name: 'data' }], privateFiles: true, hostNetwork: true } },
        { nodeId: 'late', reaches: { paths: [], privateFiles: false } },
      ],
    })
    await desk.cli(['guests', 'share', 'early'])
    expect(await desk.json(z.looseObject({}), ['guests'])).toMatchObject({
      submitters: [{ reaches: { paths: [], privateFiles: false } }, {}],
    })
  },
  STEP_MS,
)
