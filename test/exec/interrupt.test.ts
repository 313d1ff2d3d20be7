/** A command that gets INT and time to save. The clock stands still unless a test moves it, so no limit passes by itself. */
import { existsSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { bootMs, LIMITS } from '../../src/base/index.ts'
import { begin } from './guarded-scene.ts'
import { living, run, shell, startedClient, temporaryDirectory, uniqueSleep, until } from './world.ts'

const GRACE_MS = 2000
const LIMIT_MS = LIMITS.execInterruptMsMax

/** A program that saves after INT, until `finish` is called. */
function saver() {
  const folder = temporaryDirectory()
  const [script, flag] = [join(folder, 'saver.cjs'), join(folder, 'flag')]
  writeFileSync(
    script,
    `let saving = false
    process.once('SIGINT', () => { saving = true; console.log('saving') })
    setInterval(() => {
      if (saving && require('fs').existsSync('${flag}')) { console.log('saved'); process.exit(0) }
    }, 10)
    console.log('ready')`,
  )
  return { folder, command: `${process.execPath} ${script}`, finish: () => writeFileSync(flag, '') }
}

async function saving(script: string, deadline?: Parameters<typeof begin>[1]) {
  const scene = begin(script, deadline)
  await until(() => scene.text() === 'ready\n')
  scene.execution.interrupt(GRACE_MS)
  await until(() => scene.text() === 'ready\nsaving\n')
  return scene
}

test('through the guardian: the command gets INT, its output arrives, and its end counts as ordered', async () => {
  const client = await startedClient()
  const execution = run(
    client,
    shell('trap "echo saved; exit 0" INT; echo ready; while :; do sleep 0.01; done'),
  )
  await until(() => execution.text() === 'ready\n')
  execution.interrupt?.()
  expect(await execution.ended).toMatchObject({ exitCode: 0, cause: 'killed-on-order', quiet: true })
  expect(execution.text()).toBe('ready\nsaved\n')
})

test.each([
  ['as the main process', 'exec SAVER'],
  ['under a shell', 'SAVER; true'],
])(
  'a program saves %s until just before the limit, and a repeated interrupt sends nothing',
  async (_, script) => {
    const { command, finish } = saver()
    const scene = await saving(script.replace('SAVER', command))
    scene.execution.interrupt(GRACE_MS)
    scene.pass(LIMIT_MS - 1)
    finish()
    expect(await scene.ended).toMatchObject({ cause: 'killed-on-order', quiet: true })
    expect(scene.text()).toBe('ready\nsaving\nsaved\n')
  },
)

test('a program saves under a wrapper that has died of INT', async () => {
  const { command, folder, finish } = saver()
  const scene = await saving(`exec flock ${folder} ${command}`)
  await scene.exited
  scene.pass(LIMIT_MS - 1)
  const savedUnixMs = Date.now() + 1
  finish()
  expect(await scene.ended).toMatchObject({ signal: 'SIGINT', cause: 'killed-on-order', quiet: true })
  expect((await scene.ended).termUnixMs).toBeLessThanOrEqual(savedUnixMs)
  expect(scene.text()).toBe('ready\nsaving\nsaved\n')
})

test('uv, which would forward INT as a second one, does not get it', async () => {
  const { command, folder, finish } = saver()
  const [uv, signalled] = [join(folder, 'uv'), join(folder, 'signalled')]
  symlinkSync('/bin/sh', uv)
  const scene = await saving(`exec ${uv} -c 'trap "touch ${signalled}" INT; ${command}; true'`)
  finish()
  expect(await scene.ended).toMatchObject({ exitCode: 0, quiet: true })
  expect(existsSync(signalled)).toBe(false)
})

test('a background job that ignores INT is not waited for', async () => {
  const tag = uniqueSleep()
  const scene = begin(`sleep ${tag} & wait`)
  await until(() => living(`sleep\0${tag}`).length === 1)
  scene.execution.interrupt(GRACE_MS)
  expect(await scene.ended).toMatchObject({ cause: 'killed-on-order', quiet: true })
})

test('at the limit the command gets TERM, and KILL after the grace period', async () => {
  const scene = await saving(
    'trap "echo saving" INT; trap "echo term" TERM; echo ready; while :; do sleep 0.01; done',
  )
  scene.pass(LIMIT_MS)
  await until(() => scene.text().includes('term\n'))
  scene.pass(GRACE_MS)
  expect(await scene.ended).toMatchObject({ signal: 'SIGKILL', cause: 'killed-on-order', quiet: true })
})

test.each(['exec', 'exec flock /'])('%s: an order to end sends TERM at once', async (wrapper) => {
  const scene = await saving(`${wrapper} ${saver().command}`)
  scene.execution.end(GRACE_MS)
  expect(await scene.ended).toMatchObject({ cause: 'killed-on-order', quiet: true })
})

test('the deadline of the lease applies while it saves', async () => {
  const scene = await saving(`exec ${saver().command}`, { termAt: bootMs(1000), killAt: bootMs(2000) })
  scene.pass(1000)
  expect(await scene.ended).toMatchObject({ signal: 'SIGTERM', cause: 'deadline', quiet: true })
})

test('the deadline can be extended while it saves', async () => {
  const { command, finish } = saver()
  const scene = await saving(`exec ${command}`, { termAt: bootMs(1000), killAt: bootMs(2000) })
  scene.execution.extend({ termAt: bootMs(5000), killAt: bootMs(6000) })
  scene.pass(4000)
  finish()
  expect(await scene.ended).toMatchObject({ exitCode: 0, quiet: true })
})

test.each([
  ['the grace period', 9000, GRACE_MS],
  ['the renewed lease', 1500, 1500],
])('after TERM, KILL comes at the end of %s', async (_, renewedUntil, killedAt) => {
  const flag = join(temporaryDirectory(), 'flag')
  const scene = begin(
    `trap "" TERM; echo ready; until [ -e ${flag} ]; do sleep 0.01; done; sleep 0.2; echo alive; sleep 1000`,
    { termAt: bootMs(500), killAt: bootMs(1000) },
  )
  await until(() => scene.text() === 'ready\n')
  scene.execution.end(GRACE_MS)
  scene.execution.extend({ termAt: bootMs(1000), killAt: bootMs(renewedUntil) })
  scene.pass(killedAt - 1)
  writeFileSync(flag, '')
  await until(() => scene.text().endsWith('alive\n'))
  scene.pass(1)
  expect(await scene.ended).toMatchObject({ signal: 'SIGKILL' })
  expect(await scene.ended).not.toHaveProperty('termUnixMs')
})
