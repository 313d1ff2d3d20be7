import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { SINCE_0_2 } from '../../bootstrap/testbeds/released/releases.ts'
import { canPlayMac, macPrefix } from '../e2e/support/mac.ts'
import { PATIENT } from './support/machine.ts'
import { ReleasedMachines } from './support/released-machines.ts'

it.skipIf(!canPlayMac()).each(SINCE_0_2)(
  '2 real nodes: $version runs the tasks of a Mac, and sends it none although it lends itself',
  async (release) => {
    const released = await ReleasedMachines.of(release)
    onTestFinished(() => released.end())
    const desk = released.add('desk')
    const mac = new DemoNode(released.folder, 'mac', {}, undefined, macPrefix(released.folder))
    onTestFinished(() => mac.end('SIGKILL'))
    await desk.cli(['init', '--node-id', 'desk'])
    await desk.up()
    const { invite } = await vi.waitFor(
      () => desk.json(z.object({ invite: z.string() }), ['invite']),
      PATIENT,
    )
    await mac.cli(['join', '-', '--node-id', 'mac'], invite)
    await mac.up()
    expect(await mac.cli(['lend'])).toMatch(/may read and write the files .* runs no commands/)

    // Only a record that was accepted has the version.
    const nodes = z.array(z.looseObject({ nodeId: z.string() }))
    await expect
      .poll(() => desk.json(nodes, ['nodes']), PATIENT)
      .toContainEqual(
        expect.objectContaining({ nodeId: 'mac', version: expect.any(String), remoteExecute: false }),
      )
    expect(await vi.waitFor(() => mac.cli(['run', '--', 'echo', 'ran']), PATIENT)).toBe('ran\n')

    const mark = join(released.folder, 'mark')
    await expect(desk.cli(['run', '--on', 'mac', '--', 'touch', mark])).rejects.toThrow(
      /not placed.*(does not accept|is a Mac)/s,
    )
    expect(existsSync(mark)).toBe(false)
  },
)
