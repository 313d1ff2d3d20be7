/** A task outlasts its lease while all other nodes are stopped, and its result waits for them. */
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { z } from 'zod'
import { CliFailure, DEMO_LEASE_TTL_MS, type DemoNode } from '../testbeds/demo-node.ts'
import type { Say } from '../testbeds/form-mesh.ts'

const NIGHT_SECONDS = DEMO_LEASE_TTL_MS / 1000 + 3
const WORK = `sleep ${NIGHT_SECONDS}; echo trained; touch "$0"`
const WITHIN_MS = 120_000
const POLL_MS = 100

const task = z.looseObject({ state: z.string(), starts: z.number() })

export interface DemoNight {
  readonly taskId: string
  readonly state: string
  readonly starts: number
  readonly ok: boolean
}

/** @param lost the third node, which has been killed. @throws CliFailure */
export async function outlastNight(
  from: DemoNode,
  worker: DemoNode,
  lost: DemoNode,
  say: Say,
): Promise<DemoNight> {
  const done = join(dirname(from.dataDir), 'trained')
  const taskId = (await from.cli(['submit', '--on', worker.name, '--', 'sh', '-c', WORK, done])).trim()
  const now = () => from.json(task, ['task', taskId])
  await until('the task starts', async () => (await now()).starts > 0)
  say(`task ${taskId} needs ${NIGHT_SECONDS} s on ${worker.name}, which is longer than a lease`)
  say(`${lost.name} is still off; stopping ${from.name} with SIGSTOP`)
  from.signal('SIGSTOP')
  await until('the task ends', async () => existsSync(done))
  say(`the task has ended on ${worker.name} while both other nodes were stopped; ${from.name} wakes up`)
  from.signal('SIGCONT')
  await from.cli(['wait', taskId])
  const printed = await from.cli(['logs', taskId])
  const { state, starts } = await now()
  say(`task ${taskId} ${state} on ${worker.name}: ${starts} start, output "${printed.trim()}"`)
  await until('a leader is elected', async () => Boolean((await from.status()).authority.leader))
  return { taskId, state, starts, ok: state === 'completed' && starts === 1 && printed === 'trained\n' }
}

async function until(what: string, holds: () => Promise<boolean>): Promise<void> {
  const deadline = performance.now() + WITHIN_MS
  while (!(await holds())) {
    if (performance.now() > deadline) throw new CliFailure(`timeout while waiting until ${what}`)
    await setTimeout(POLL_MS)
  }
}
