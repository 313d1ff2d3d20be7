/** What a command has left running when it ends by itself. The clock stands still unless a test moves it. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { bootMs, LIMITS } from '../../src/base/index.ts'
import { listBackgroundWork } from '../../src/exec/background-work.ts'
import { cpuMsOf } from '../../src/os/index.ts'
import { begin } from './guarded-scene.ts'
import { living, temporaryDirectory, uniqueSleep, until } from './world.ts'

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

/** Runs until the file `go` exists. */
function beginJob(script: (job: string) => string, deadline?: Parameters<typeof begin>[1]) {
  const go = join(temporaryDirectory(), 'go')
  const scene = begin(script(`sh -c 'until [ -e ${go} ]; do :; done; echo model'`), deadline)
  const untilAwaited = async () => {
    await scene.exited
    await until(() => living(go).length > 0 && cpuMsOf(living(go)[0] ?? 0) > 200)
    scene.pass(LIMITS.execLeftMsMax)
    await until(() => scene.text().includes('the task waits for'))
  }
  return { scene, go, untilAwaited }
}

test('is waited for if it is the work, and the rest is ended after it', async () => {
  const tag = uniqueSleep()
  const { scene, go, untilAwaited } = beginJob((job) => `sleep ${tag} & nohup ${job} &`)
  await untilAwaited()
  writeFileSync(go, '')
  await until(() => living(go).length === 0)
  await until(() => {
    scene.pass(LIMITS.execLeftMsMax)
    return living(`sleep\0${tag}`).length === 0
  })
  expect(await scene.ended).toMatchObject({
    cause: 'exited',
    exitCode: 0,
    left: [{ command: `sleep ${tag}` }],
  })
  expect(scene.text()).toMatch(/^populi: .*until.*\nmodel\n$/)
})

test('that is waited for ends on order, and that is no success', async () => {
  const { scene, go, untilAwaited } = beginJob((job) => `nohup ${job} &`)
  await untilAwaited()
  scene.execution.end(60_000)
  expect(await scene.ended).toMatchObject({ cause: 'killed-on-order', quiet: true })
  expect(living(go)).toEqual([])
})

test('is not waited for after a failure', async () => {
  const { scene, go } = beginJob((job) => `nohup ${job} & exit 3`)
  await scene.exited
  await until(() => living(go).length > 0)
  scene.pass(LIMITS.execLeftMsMax)
  expect(await scene.ended).toMatchObject({ cause: 'exited', exitCode: 3, left: [{}] })
})

const LAST = { startTicks: 990 }
test.each([
  ['python3 train.py &', { ...LAST, cpuMs: 300 }, true],
  ['python3 train.py &, on a busy machine', { ...LAST, isRunnable: true }, true],
  ['nohup sh -c "sleep 60; ./train" &', { ...LAST, ignoresHangUp: true }, true],
  ['nohup python3 train.py & sleep 9; tail log', { ignoresHangUp: true, cpuMs: 9000 }, true],
  ['./prepare; nohup ./train & sleep 9', { ignoresHangUp: true, cpuMs: 950, isRunnable: true }, true],
  ['nohup server & ./train, during a request', { ignoresHangUp: true, cpuMs: 500, isRunnable: true }, false],
  ['sleep 600 &', LAST, false],
  ['a daemon', { ...LAST, cpuMs: 300, session: 8, ignoresHangUp: true }, false],
  ['server & client', { cpuMs: 9000, isRunnable: true }, false],
  ['nohup tensorboard & python3 train.py', { ignoresHangUp: true, cpuMs: 900 }, false],
])('is work or not: %s', (_, facts, isWork) => {
  const idle = { group: 7, session: 7, alive: true, cpuMs: 0, isRunnable: false, ignoresHangUp: false }
  const top = { ...idle, pid: 8, parent: 1, startTicks: 100, ...facts }
  const command = { session: 7, exitTicks: 1000, cpuMs: 1000 }
  expect(listBackgroundWork([top], command)).toEqual(isWork ? [top] : [])
  const wrapper = { ...top, cpuMs: 0, isRunnable: false }
  expect(listBackgroundWork([wrapper, { ...top, pid: 9, parent: 8 }], command)).toEqual(
    isWork ? [wrapper] : [],
  )
})
