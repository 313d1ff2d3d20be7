/** Real processes, sampled in virtual time. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, it } from 'vitest'
import type { ExecutionId } from '../../../src/base/index.ts'
import type { ExecutionEnd, ExecutionSpec } from '../../../src/exec/index.ts'
import { MeteredExecutor } from '../../../src/node/worker/metered-executor.ts'
import { sendSignal } from '../../../src/os/index.ts'
import { shell, specOf, startedClient } from '../../exec/world.ts'
import { Incarnation, VirtualTime } from '../support/virtual-time.ts'

it('the peak is the sum over all processes of a command, and has their GPU memory', async () => {
  const holder = `"${process.execPath}" -e 'globalThis.b = Buffer.alloc(100 << 20, 1); console.log(); setInterval(() => b, 1e6)'`
  const child = spawn('sh', ['-c', `(${holder} & setsid ${holder} & wait) | { read a; read b; echo; }`], {
    detached: true,
  })
  const { pid = 0 } = child
  await once(child.stdout, 'data')
  const time = new VirtualTime()
  const ended = Promise.withResolvers<ExecutionEnd>()
  const executionId = '1-1' as ExecutionId
  let found: ReadonlySet<number> = new Set()
  const metered = new MeteredExecutor({
    executor: {
      run: () => ({
        executionId,
        started: Promise.resolve({ pid }),
        ended: ended.promise,
        extend: () => undefined,
        end: () => undefined,
      }),
    },
    scheduler: new Incarnation(time),
    gpuMibOf: (pids) => {
      found = pids
      return 2048
    },
  })
  const execution = metered.run({ executionId } as ExecutionSpec, async () => undefined)
  await execution.started
  await time.run(1000)
  await expect.poll(() => metered.usedMibOf(executionId), { timeout: 60_000 }).toBeGreaterThan(0)
  for (const one of found) sendSignal(one, 'SIGKILL')
  ended.resolve({
    exitCode: 0,
    signal: undefined,
    cause: 'exited',
    quiet: true,
    usage: { cpuMs: 1, peakMemoryMib: 150 },
  })
  const { usage } = await execution.ended
  expect(usage?.peakMemoryMib).toBeGreaterThan(200)
  expect(usage?.peakMemoryMib).toBeLessThan(280)
  expect(usage?.cpuMs).toBeGreaterThan(1)
  expect(usage?.peakGpuMemoryMib).toBe(2048)
})

it('without control groups, SIGKILL counts as lack of memory only if the kernel has just killed a process', async () => {
  let kills = 7
  const metered = new MeteredExecutor({
    executor: await startedClient(),
    scheduler: new Incarnation(new VirtualTime()),
    gpuMibOf: () => 0,
    countOomKills: () => kills,
  })
  const shortageOf = async (script: string, newKills: number) => {
    const { ended } = metered.run(specOf(shell(script)), async () => undefined)
    kills += newKills
    return (await ended).shortage
  }
  expect(await shortageOf('kill -KILL $$', 1)).toBe('machine')
  expect(await shortageOf('exit 137', 1)).toBe('machine')
  expect(await shortageOf('exit 1', 1)).toBeUndefined()
  expect(await shortageOf('kill -KILL $$', 0)).toBeUndefined()
})
