/** A keeper of version 0.3 has gathered the results of all tasks in one copy of the folder. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { freePorts } from '../../bootstrap/bench/contestant.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { SINCE_0_3 } from '../../bootstrap/testbeds/released/releases.ts'
import { PATIENT, untilAllSee, untilConnected } from '../e2e/support/conditions.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

it.each(SINCE_0_3.slice(0, 1))(
  '3 real nodes of version $version: gathered results arrive after the upgrade, and a task that waited builds on them',
  async (release) => {
    const released = await ReleasedMachines.of(release)
    onTestFinished(() => released.end())
    const [port] = await freePorts(1)
    const desk = released.add('desk', released.program, port)
    const laptop = released.add('laptop', released.program, 0, { VOX_MESH_DEVICE_CLASS: 'laptop' })
    const attic = released.add('attic')
    await formMesh(desk, [laptop, attic], () => undefined)
    await untilConnected([desk, laptop, attic])
    await desk.cli(['admin', 'maintenance', 'attic'])
    await untilAllSee([desk, laptop], 'attic', { orders: { maintenance: true } })

    const folder = join(released.folder, 'project')
    const gate = join(released.folder, 'open')
    mkdirSync(folder)
    writeFileSync(join(folder, 'model'), 'submitted\n')
    const submit = async (options: string, script: string) => {
      const words = `submit --keeper desk --files ${options} -- sh -c`.split(' ')
      return (await laptop.cli([...words, script], '', folder)).trim()
    }
    const first = await submit('--on desk', `until [ -e ${gate} ]; do sleep 0.1; done; echo trained > model`)
    const second = await submit(`--on desk --after ${first}`, 'cp model score')
    const third = await submit(`--on attic --after ${second}`, 'cat model score > report')
    await laptop.end('SIGKILL')
    writeFileSync(gate, '')
    await vi.waitFor(
      async () => expect(await desk.task(second)).toMatchObject({ folder: { home: { state: 'home' } } }),
      PATIENT,
    )

    for (const machine of [desk, attic]) await machine.end('SIGKILL')
    for (const machine of [desk, laptop, attic]) {
      machine.install(TODAY)
      await machine.up()
    }
    await untilConnected([desk, laptop, attic])
    const read = (name: string) => readFileSync(join(folder, name), 'utf8')
    for (const id of [first, second]) await laptop.cli(['wait', id])
    expect([read('model'), read('score')]).toEqual(['trained\n', 'trained\n'])
    await desk.cli(['admin', 'maintenance', 'attic', '--off'])
    await laptop.cli(['wait', third])
    expect(read('report')).toBe('trained\ntrained\n')
  },
)
