/** One cell of the table: a task that takes a folder along, with one fault on the way of its files. */
import { basename, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Random } from '../../../src/base/index.ts'
import type { TaskDetailView } from '../../../src/node/control/index.ts'
import { outputAt, taskAt, whatIsLeft } from '../after-task.ts'
import { ENDS_WITHIN_TTLS, REACHED_WITHIN_MS, TIMEOUT_MS } from '../cell.ts'
import type { Roles, Stage } from '../drill-mesh.ts'
import { outcomeOf, promisesBroken, type Verdict } from '../judge.ts'
import { type ExecutionLifecycle, TaskLifecycle } from '../task-lifecycle.ts'
import { becomes, until } from '../waiting.ts'
import type { FilesFault } from './files-faults.ts'
import { FILES_HOOKS } from './files-hooks.ts'
import type { FilesStep } from './files-steps.ts'
import { FilesUser } from './files-user.ts'
import { Project, RESULTS } from './project.ts'

/** How long a files process is busy after the restart of its node. */
const OUTLIVES_MS = 3000
/** A transfer that has lost its connection is tried again after 30 seconds at the latest. */
const HOME_WITHIN_MS = 60_000
/** The submitter repeats that it has the results. */
const DELETED_WITHIN_MS = 60_000
const POLL_MS = 500

export interface FilesCell {
  readonly step: FilesStep
  readonly fault: FilesFault
  readonly seed: number
}

/** @throws DrillFailure when the step was not reached, or the mesh did not recover. */
export async function playFilesCell(
  { step, fault, seed }: FilesCell,
  { mesh, ttlMs, folder }: Stage,
): Promise<Verdict> {
  const roles = await mesh.whole()
  const startedAt = performance.now()
  const { submitter, worker, third } = roles
  const project = new Project(
    join(submitter.home, basename(folder)),
    seed,
    join(submitter.node.dataDir, 'files/displaced'),
  )
  const lifecycle = new TaskLifecycle(join(folder, 'life'), project.work)
  const { holds } = roles[step.at]
  holds.arm(step.hook, step.isRepeated ? new Random(seed).integer(1, RESULTS) : undefined)
  if (step.ends) lifecycle.finish()
  const user = new FilesUser(submitter, project.folder)
  try {
    const working = user.work(argsOf(worker.name, lifecycle))
    await until(`step "${step.name}"`, REACHED_WITHIN_MS, () => holds.isReached(step.hook))
    const release = (): void => holds.release(step.hook)
    // A node drops its messages with their connection, so a held one must not wait for the next.
    const outlives = fault.outlivesNode && step.hook in FILES_HOOKS
    await fault.happens({ ...roles, ttlMs, release: outlives ? () => undefined : release })
    if (outlives) await sleep(OUTLIVES_MS)
    release()
    lifecycle.finish()
    const nodesEnded: string[] = []
    const withinMs = ttlMs * ENDS_WITHIN_TTLS + TIMEOUT_MS
    await becomes(async () => {
      nodesEnded.push(...(await mesh.restartEnded()))
      return user.exitCode === 0
    }, withinMs + HOME_WITHIN_MS)
    const isHome = user.exitCode === 0
    user.stop()
    await working
    let task: TaskDetailView | undefined
    await becomes(async () => {
      task = await taskAt(roles, user.taskId)
      return task?.endedUnixMs !== undefined
    }, TIMEOUT_MS)
    const facts = {
      fault,
      nodesEnded,
      executions: lifecycle.executions(),
      roles: { submitter: submitter.name, worker: worker.name, third: third.name },
      task,
      output: await outputAt(roles, user.taskId),
      ...(await whatIsLeft(roles, user.taskId, withinMs)),
    }
    const own = facts.executions.filter(({ isOver }) => isOver).map(({ token, pid }) => `${token}.${pid}`)
    const violations = [
      ...promisesBroken(facts, true),
      ...(isHome ? [] : ['`populi wait` did not return 0', ...user.complaints.slice(-2)]),
      ...project.problems(own, fault.name === 'disk full at the submitter'),
      ...(await notFetched(roles, user, project, facts.executions)),
    ]
    return {
      step: step.name,
      fault: fault.name,
      outcome: outcomeOf(facts),
      starts: facts.executions.length,
      finalResults: facts.task?.finalResults ?? 0,
      ok: violations.length === 0,
      keepsPromises: violations.length === 0,
      turns: 1,
      violations,
      seed,
      tookMs: Math.round(performance.now() - startedAt),
    }
  } finally {
    user.stop()
    lifecycle.finish()
    project.remove()
    await makeSpace(roles)
  }
}

function argsOf(on: string, { env, argv }: TaskLifecycle): readonly string[] {
  const variables = Object.entries(env).flatMap(([name, value]) => ['--env', `${name}=${value}`])
  return ['--files', '--on', on, '--fallback', 'local', ...variables, '--', ...argv]
}

/** Fetches the files of all attempts, until everything that was written is in the folder and neither node keeps results of the task. */
async function notFetched(
  roles: Roles,
  user: FilesUser,
  project: Project,
  executions: readonly ExecutionLifecycle[],
): Promise<string[]> {
  const { submitter, worker } = roles
  const { taskId } = user
  // An execution writes its files between its first two heartbeats.
  const writers = executions.filter(({ startMs, lastMs, isOver }) => isOver || lastMs > startMs)
  let left: string[] = []
  await becomes(
    async () => {
      const task = await taskAt(roles, taskId)
      if (task !== undefined) await user.fetchEarlier(task)
      left = [...project.lost(writers.map(({ token, pid }) => `${token}.${pid}`))]
      for (const { control, name } of [submitter, worker]) {
        const kept = await control.kept({ on: name, deletes: false }).catch(() => undefined)
        if (kept === undefined || kept.results.some((results) => results.taskId === taskId))
          left.push(`${name} still keeps the results`)
      }
      return left.length === 0
    },
    DELETED_WITHIN_MS,
    POLL_MS,
  )
  return left
}

/** Deletes the copies of the folder, because the disks are small. */
async function makeSpace({ submitter, worker }: Roles): Promise<void> {
  for (const { control, name } of [submitter, worker])
    await control.kept({ on: name, deletes: true }).catch(() => undefined)
}
