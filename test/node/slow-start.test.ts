/** A node that starts slowly, as on a machine that swaps, must not take the files of its tasks for orphans. */
import { existsSync, globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { DAY_MS } from '../../src/base/index.ts'
import { GuardianClient } from '../../src/exec/index.ts'
import { ArtifactOutbox } from '../../src/features/artifacts/node/outbox.ts'
import { FilesClient } from '../../src/features/files/process/index.ts'
import { ALL_CALLS, FEATURES } from '../../src/features/index.ts'
import { initNode } from '../../src/library/index.ts'
import { MeshNetwork } from '../../src/net/index.ts'
import type { RunRequest } from '../../src/node/control/index.ts'
import { startNode } from '../../src/node/index.ts'
import { Lifecycle } from '../../src/node/lifecycle.ts'
import { ListenerManager } from '../../src/node/listening.ts'
import { Submitter } from '../../src/node/submitter/submitter.ts'
import { SystemScheduler } from '../../src/node/transport/ports.ts'
import { Worker } from '../../src/node/worker/worker.ts'
import { WorkerAttempt } from '../../src/node/worker/worker-attempt.ts'
import { temporaryFolder } from './control/harness.ts'
import { LOOPBACK_FLAGS } from './support/declarations.ts'

/** The steps of a start that wait for a disk, a process or a socket. */
const STAGES = [
  [GuardianClient, 'start'],
  [MeshNetwork, 'start'],
  [ListenerManager, 'add'],
  [Worker, 'start'],
  [WorkerAttempt, 'resume'],
  [Submitter, 'start'],
  [ArtifactOutbox, 'start'],
] as const

/** Makes each stage begin as after SIGSTOP and SIGCONT: all timers of the node are due. */
function pauseAtEachStage(afterPause: (stage: string) => void): void {
  const timers = new Set<() => void>()
  for (const kind of ['after', 'every'] as const) {
    const real = SystemScheduler.prototype[kind]
    vi.spyOn(SystemScheduler.prototype, kind).mockImplementation((ms, callback) => {
      const fire = () => {
        if (kind === 'after') stop()
        callback()
      }
      const stopReal = real(ms, fire)
      const stop = () => {
        timers.delete(fire)
        stopReal()
      }
      timers.add(fire)
      return stop
    })
  }
  const calls = vi.spyOn(FilesClient.prototype, 'call')
  for (const [{ name, prototype }, step] of STAGES) {
    const methods = prototype as unknown as Record<typeof step, (...args: unknown[]) => unknown>
    const real = methods[step]
    vi.spyOn(methods, step).mockImplementation(async function (this: unknown, ...args) {
      for (const fire of [...timers]) if (timers.has(fire)) fire()
      await new Promise((resolve) => setImmediate(resolve))
      await Promise.allSettled(calls.mock.results.map(({ value }) => value))
      afterPause(name)
      return real.apply(this, args)
    })
  }
}

test('1 node, paused at each stage of its start: a surviving task, a waiting result and a checkpoint lose nothing', async () => {
  const root = await temporaryFolder()
  const [dataDir, project] = [join(root, 'node'), join(root, 'project')]
  mkdirSync(project)
  writeFileSync(join(project, 'input'), '')
  await initNode({ dataDir, nodeId: 'desk' })
  const start = () => startNode({ features: FEATURES, dataDir, flags: LOOPBACK_FLAGS })
  const onStop = vi.spyOn(Lifecycle.prototype, 'onStop')
  let node = await start()
  onTestFinished(() => node.stop().finally(() => vi.restoreAllMocks()))
  const client = () => node.control.as('user', ALL_CALLS)
  const submit = async (name: string, first: string, then: string, checkpoint?: string) => {
    const script = `${first}; touch ${root}/${name}; until [ -e ${root}/gate ]; do sleep 0.1; done; ${then}`
    const folder = { path: project, also: [], deletes: false, checkpoint }
    const request = { argv: ['sh', '-c', script], env: {}, on: 'desk', folder }
    const { taskId } = await client().submit(request as unknown as RunRequest)
    await expect.poll(() => existsSync(join(root, name))).toBe(true)
    return taskId
  }
  const waiting = await submit('waiting', 'echo result >result', 'true')
  await client().cancel(waiting, {})
  // With an old time, the save needs only two polls to be complete.
  const save = 'mkdir ck; echo save >ck/model; touch -t 202001010000 ck/model'
  const surviving = await submit('surviving', `echo 1 >rows; ${save}`, 'echo 2 >>rows; echo end >last', 'ck')
  await expect.poll(async () => (await client().task(surviving)).folder?.checkpoint).toBeDefined()
  await (onStop.mock.contexts[0] as Lifecycle).stop(undefined, true)

  const read = (path: string) => globSync(path).map((one) => readFileSync(one, 'utf8'))
  const stored: Record<string, string[]> = {}
  pauseAtEachStage((stage) => {
    stored[stage] = read(`${dataDir}/files/checkpoints/*/complete/model`)
  })
  // What is stored for an unknown task is deleted after a day.
  const clockSpans = [{ fromUnixMs: Date.now() - DAY_MS, toUnixMs: Date.now() + 3 * DAY_MS }]
  const { cleanUp } = FilesClient.prototype
  vi.spyOn(FilesClient.prototype, 'cleanUp').mockImplementation(function (this: FilesClient, request) {
    return cleanUp.call(this, { ...request, clockSpans })
  })
  node = await start()
  expect.soft(stored).toEqual(Object.fromEntries(STAGES.map(([{ name }]) => [name, ['save\n']])))
  await client().kept({ on: undefined, deletes: true })

  expect(read(`${project}/result`)).toEqual([])
  writeFileSync(join(root, 'gate'), '')
  expect(await client().wait(surviving, new AbortController().signal)).toMatchObject({ exitCode: 0 })
  await client().results(waiting, { does: 'get' })
  const results = ['rows', 'last', 'ck/model', 'result'].flatMap((name) => read(join(project, name)))
  expect(results).toEqual(['1\n2\n', 'end\n', 'save\n', 'result\n'])
})
