/** Runs each scene once to count its writes, and then once for each write and each way in which it can fail. */
import { present } from '../../src/base/index.ts'
import { check } from './checker.ts'
import { SCENES } from './scenes.ts'
import { User } from './user.ts'
import { type Fault, WAYS, World } from './world.ts'

export interface Search {
  readonly scenes?: readonly string[] | undefined
  readonly ways?: readonly string[] | undefined
  readonly seed: number
  /** Takes only every n-th case. The seed decides which. */
  readonly every: number
  /** Takes only this write, and prints all that happens. */
  readonly at?: number | undefined
  /** Takes only the calls whose machine, name and path match. */
  readonly matching?: RegExp | undefined
}

async function play(scene: string, seed: number, fault?: Fault) {
  const world = new World(seed, fault)
  const user = new User(world)
  const onUnhandled = (thrown: unknown) => world.expect(false, `unhandled: ${Object(thrown).stack}`)
  process.on('unhandledRejection', onUnhandled)
  try {
    await world.start()
    user.edit('main.py', 'print(1)')
    user.edit('rows.csv', 'run\n')
    world.isArmed = true
    await present(SCENES[scene], `the scene ${scene}`)(user)
    await check(user)
  } catch (thrown) {
    world.expect(false, thrown instanceof RangeError ? thrown.message : Object(thrown).stack)
  }
  await world.stop()
  process.off('unhandledRejection', onUnhandled)
  return world
}

export async function* search({
  scenes = Object.keys(SCENES),
  ways = WAYS,
  seed,
  every,
  at: only,
  matching,
}: Search) {
  let turn = seed
  for (const scene of scenes) {
    const plain = await play(scene, seed)
    if (!only) yield { scene, world: plain }
    for (const way of WAYS.filter((one) => ways.includes(one)))
      for (const [index, call] of plain.calls[way === 'read' ? 'reads' : 'writes'].entries())
        if (only === undefined ? matching?.test(call) !== false && turn++ % every === 0 : index + 1 === only)
          yield { scene, world: await play(scene, seed, { way, at: index + 1 }) }
  }
}
