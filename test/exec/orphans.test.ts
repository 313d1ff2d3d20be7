/**
 * A process that has left its group and session, cleared its environment and lost its parent. The guardian adopts it.
 */
import { expect, test } from 'vitest'
import { listProcesses } from '../../src/os/linux/processes.ts'
import { living, run, shell, startedClient, uniqueSleep, until } from './world.ts'

/** Leaves a `sleep` that has no connection to the command any more. */
const leave = (tag: string): string =>
  `env -i PATH="$PATH" setsid sh -c 'sleep ${tag} > /dev/null 2>&1 < /dev/null &'`

const isGuardian = (pid: number): boolean => living('guardian-main').includes(pid)

const isOrphan = (tag: string): boolean => {
  const [pid] = living(`sleep\0${tag}`)
  const parent = listProcesses().find((info) => info.pid === pid)?.parent ?? 0
  return parent === 1 || isGuardian(parent)
}

test('is ended with its execution', async () => {
  const client = await startedClient()
  const tag = uniqueSleep()
  const execution = run(client, shell(`${leave(tag)}; echo ready; while :; do sleep 0.01; done`))
  await until(() => execution.text() === 'ready\n' && isOrphan(tag))
  const [escaped] = living(`sleep\0${tag}`)
  execution.end('test')
  const { quiet, processes } = await execution.ended
  expect(quiet).toBe(true)
  expect(living(tag)).toEqual([])
  expect(processes?.map(({ pid }) => pid)).toContain(escaped)
})

test('of a running execution lives on, and until then no other execution that may have left it is quiet', async () => {
  const client = await startedClient()
  const tag = uniqueSleep()
  const goOn = 'echo ready; while :; do sleep 0.01; done'
  const other = run(client, shell(goOn))
  await until(() => other.text() === 'ready\n')
  const execution = run(client, shell(`${leave(tag)}; ${goOn}`))
  await until(() => execution.text() === 'ready\n' && isOrphan(tag))
  const later = run(client, ['true'])
  expect((await later.ended).quiet).toBe(true)
  other.end('test')
  expect((await other.ended).quiet).toBe(false)
  expect(living(`sleep\0${tag}`)).toHaveLength(1)
  execution.end('test')
  expect((await execution.ended).quiet).toBe(true)
  expect(living(tag)).toEqual([])
})

test('leaves no zombie with the guardian', async () => {
  const client = await startedClient()
  const tag = uniqueSleep()
  const execution = run(client, shell(`${leave(tag)}; (sleep ${tag} &); sleep ${tag} &`))
  expect((await execution.ended).quiet).toBe(true)
  await until(() => !listProcesses().some((info) => !info.alive && isGuardian(info.parent)))
})
