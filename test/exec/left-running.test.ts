/** What a command has left running when it ends by itself. The clock stands still unless a test moves it. */
import { expect, test } from 'vitest'
import { bootMs, LIMITS } from '../../src/base/index.ts'
import { begin } from './guarded-scene.ts'
import { living, uniqueSleep, until } from './world.ts'

test('finishes by itself within half a second: its output arrives, and nothing is reported', async () => {
  const scene = begin('(while kill -0 $$ 2>/dev/null; do sleep 0.01; done; echo late) & echo first')
  const end = await scene.ended
  expect(end).toMatchObject({ cause: 'exited', exitCode: 0, quiet: true })
  expect(end.left).toBeUndefined()
  expect(scene.text()).toBe('first\nlate\n')
})

test('is ended after half a second, not before, and named without its children', async () => {
  const tag = uniqueSleep()
  const scene = begin(`setsid sh -c 'sleep ${tag} & wait' & sleep ${tag} &`)
  await scene.exited
  await until(() => living(`sleep\0${tag}`).length === 2)
  scene.pass(LIMITS.execLeftMsMax - 1)
  const asked = scene.timesAsked()
  await until(() => scene.timesAsked() > asked + 1)
  expect(living(`sleep\0${tag}`)).toHaveLength(2)
  scene.pass(1)
  const end = await scene.ended
  expect(end).toMatchObject({ cause: 'exited', exitCode: 0, quiet: true })
  expect(end.left?.map(({ command }) => command).sort()).toEqual([
    `sh -c sleep ${tag} & wait`,
    `sleep ${tag}`,
  ])
  expect(living(tag)).toEqual([])
})

test('is ended at once on order, and at the deadline', async () => {
  for (const isOrdered of [true, false]) {
    const tag = uniqueSleep()
    const scene = begin(`sleep ${tag} &`, { termAt: bootMs(100), killAt: bootMs(200) })
    await scene.exited
    await until(() => living(`sleep\0${tag}`).length === 1)
    if (isOrdered) scene.execution.end(60_000)
    else scene.pass(200)
    expect(await scene.ended).toMatchObject({ cause: 'exited', exitCode: 0, quiet: true })
    expect(living(tag)).toEqual([])
  }
})

test('is listed up to a limit, each with the beginning of its command line', async () => {
  const tag = uniqueSleep()
  const count = LIMITS.leftProcessesMax + 4
  const scene = begin(`for i in $(seq ${count}); do sleep ${tag} ${'0'.repeat(300)} & done`)
  await scene.exited
  await until(() => living(`sleep\0${tag}`).length === count)
  scene.pass(LIMITS.execLeftMsMax)
  const { left = [] } = await scene.ended
  expect(left).toHaveLength(LIMITS.leftProcessesMax)
  for (const { command } of left) expect(command).toHaveLength(LIMITS.leftCommandCharsMax)
  expect(living(tag)).toEqual([])
})
