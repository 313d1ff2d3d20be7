/** A mesh of the last release is upgraded as the manual says, without systemd and in the middle of its work. */
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { freePorts } from '../../bootstrap/bench/contestant.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { RELEASES } from '../../bootstrap/testbeds/released/releases.ts'
import { present } from '../../src/base/index.ts'
import { VERSION } from '../../src/node/control/version.ts'
import { untilConnected, untilLeader, untilTask } from '../e2e/support/conditions.ts'
import { isShortRun } from '../nightly.ts'
import { type Machine, PATIENT } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

/** All orders of the worker, the keeper and the laptop. The third voter takes each place in turn. */
const ORDERS = [
  'worker keeper desk laptop',
  'laptop desk keeper worker',
  'desk keeper worker laptop',
  'worker laptop keeper desk',
  'keeper desk laptop worker',
  'laptop worker desk keeper',
]

const coresShape = z.array(z.looseObject({ nodeId: z.string(), givenCores: z.number().nullish() }))

it.for(isShortRun() ? ORDERS.slice(0, 2) : ORDERS)(
  '3 voters and a laptop, upgraded in the order %s: the training goes on, no task runs twice, and all results arrive',
  { timeout: 600_000 },
  async (order) => {
    const released = await ReleasedMachines.of(present(RELEASES.at(-1), 'a release'))
    onTestFinished(() => released.end())
    const ports = [...(await freePorts(4))]
    const add = (name: string, env = {}) => released.add(name, released.program, ports.pop(), env)
    const worker = add('worker')
    const keeper = add('keeper')
    const desk = add('desk')
    const laptop = add('laptop', { VOX_MESH_DEVICE_CLASS: 'laptop' })
    const all = [worker, keeper, desk, laptop]
    const inOrder = order.split(' ').flatMap((name) => all.filter((machine) => machine.name === name))
    await formMesh(desk, [keeper, worker, laptop], () => undefined)
    await untilConnected(all)
    expect((await desk.status()).authority.voters).not.toContain('laptop')

    const project = join(released.folder, 'project')
    await mkdir(project)
    await writeFile(join(project, 'input'), 'made from the input\n')
    const starts = join(released.folder, 'starts')
    const steps = join(released.folder, 'steps')
    const gate = (name: string) => join(released.folder, `${name}.end`)
    const submit = async (name: string, options: readonly string[], work = ':'): Promise<string> => {
      const script = `echo ${name} >> ${starts}; ${work}; cp input ${name}.out`
      const words = ['submit', '--files', '--keeper', 'keeper', '--on', 'worker', ...options]
      return (await laptop.cli([...words, '--', 'bash', '-c', script], '', project)).trim()
    }
    const cores = (await desk.json(coresShape, ['nodes'])).find(
      ({ nodeId }) => nodeId === 'worker',
    )?.givenCores
    const allCores = ['--cores', `${cores}`]
    const short = await submit('short', [], `until [ -e ${gate('short')} ]; do sleep 0.2; done`)
    await untilTask(keeper, short, { state: 'running' })
    const step = `echo "step $((++i))" | tee -a ${steps}; sleep 0.2`
    const training = await submit('training', allCores, `until [ -e ${gate('training')} ]; do ${step}; done`)
    await untilTask(keeper, training, { state: 'running' })
    const queue = [await submit('first', allCores), await submit('second', allCores)]
    for (const id of queue) await keeper.expectWaits(id)
    for (const id of queue)
      await expect.poll(() => laptop.cli(['task', id, '--json']), PATIENT).not.toMatch(/"needsThisNode":"/)

    // Unless you sit at the laptop, it is off until its turn, and a result waits for it.
    const isLaptopOff = inOrder.at(-1) !== laptop
    if (isLaptopOff) {
      await laptop.end('SIGTERM')
      await writeFile(gate('short'), '')
      await untilTask(keeper, short, { state: 'completed' })
    }
    const seat = isLaptopOff ? present(inOrder.at(-1), 'a machine') : laptop
    for (const machine of inOrder) {
      if (machine === laptop && isLaptopOff) {
        laptop.install(TODAY)
        await laptop.up()
      } else await upgrade(machine, seat)
      if (machine === worker) await writeFile(gate('short'), '')
    }

    await untilConnected(all)
    await untilLeader(all)
    await untilTask(laptop, training, { state: 'running' })
    await writeFile(gate('training'), '')
    for (const id of [short, training, ...queue])
      await untilTask(laptop, id, { state: 'completed', node: 'worker', starts: 1 })
    const names = ['short', 'training', 'first', 'second']
    expect(await readFile(starts, 'utf8')).toBe(`${names.join('\n')}\n`)
    expect(await laptop.cli(['logs', training])).toBe(await readFile(steps, 'utf8'))
    for (const name of names)
      await expect
        .poll(() => readFile(join(project, `${name}.out`), 'utf8'), PATIENT)
        .toBe('made from the input\n')
    for (const machine of [worker, keeper, desk]) await laptop.expectRuns(machine)
  },
)

async function upgrade(machine: Machine, seat: Machine): Promise<void> {
  const restart = ['service', 'restart']
  machine.install(TODAY)
  if (machine === seat) await seat.cli(restart)
  else {
    const there = [process.execPath, TODAY, '--data-dir', machine.dataDir, ...restart]
    const said = await seat.cli(['run', '--on', machine.name, '--', ...there])
    expect(said).toContain('The node restarts when this task has ended.')
  }
  await expect.poll(() => machine.status(), PATIENT).toMatchObject({ version: VERSION })
}
