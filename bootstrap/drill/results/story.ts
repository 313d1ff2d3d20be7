/** The steps of a round: jobs run under faults, the faults go, other tasks use the folders, and the user fetches what is missing. */
import { z } from 'zod'
import { becomes } from '../waiting.ts'
import { checkAllAtHome, checkEnd, checkInputs, checkNames, checkNothingWaits } from './checker.ts'
import type { Faults } from './faults.ts'
import { Job } from './job.ts'
import { FOLDERS, planNextJob } from './plan.ts'
import type { Round } from './round.ts'

/** Longer than the pause after which a node repeats a failed download. */
const SETTLES_MS = 45_000
const RETRY_MS = 5000

const keptShape = z.looseObject({
  copies: z.array(z.looseObject({ name: z.string(), isOfServer: z.boolean().nullish() })),
})

export async function playStory(round: Round, faults: Faults): Promise<void> {
  const forAll = (some: readonly Job[], step: (job: Job) => Promise<void>) =>
    Promise.all(some.map((job) => round.attempt(step(job))))
  const playNext = async (name: string): Promise<Job[]> => {
    const next = FOLDERS.map((folder) => new Job(round, faults, planNextJob(`${name}-${folder}`, folder)))
    await forAll(next, (job) => job.play())
    return next
  }

  const jobs: Job[] = []
  for (const plan of round.plan.jobs)
    jobs.push(new Job(round, faults, plan, plan.kind === 'after' ? jobs.at(-1) : undefined))
  const played = await forAll(jobs, (job) => job.play())
  await faults.untilGone()
  await forAll(
    jobs.filter(({ plan }, at) => played[at] && plan.kind === 'server'),
    (job) => job.stopServer(),
  )
  await fetchAndCheck(round, [...jobs, ...(await playNext('next'))])

  // A task that is stuck still has its copy.
  if (!played.every(Boolean)) return
  if (round.plan.flood !== undefined) {
    // Without idle copies, the worker has nothing that it could delete.
    if (round.plan.seed % 2 === 0) await deleteCopies(round)
    const flood = new Job(round, faults, round.plan.flood)
    if (await round.attempt(flood.play())) {
      await faults.untilGone()
      await fetchAndCheck(round, [flood])
      await fetchAndCheck(round, await playNext('last'))
    }
  }
  await deleteCopies(round)
}

/** Reports the violations that `check` still finds after a while. */
async function settle(round: Round, check: () => Promise<readonly string[]>): Promise<void> {
  let violations: readonly string[] = []
  const holds = async (): Promise<boolean> => {
    violations = await check()
    return violations.length === 0
  }
  await becomes(holds, SETTLES_MS, RETRY_MS)
  for (const text of violations) round.report(text)
}

async function fetchAndCheck(round: Round, jobs: readonly Job[]): Promise<void> {
  for (const text of [...jobs.flatMap(checkEnd), ...jobs.flatMap(checkInputs)]) round.report(text)
  const { code } = await round.type(['files', '--get'])
  await Promise.all(
    jobs.map(async (job) => {
      const unlisted = code === 0 && job.end !== undefined ? checkNothingWaits(job) : []
      await settle(round, () => fetchMissing(job))
      // A lost file is reported only once.
      if (checkAllAtHome(job).length === 0) for (const text of unlisted) round.report(text)
    }),
  )
}

async function fetchMissing(job: Job): Promise<readonly string[]> {
  if (checkAllAtHome(job).length > 0) {
    for (const taskId of await job.listIds())
      for (const command of ['task', 'files', 'logs']) await job.type(command, taskId)
    for (const command of job.advice) await job.type(...command.split(' '))
  }
  const lost = [...checkAllAtHome(job), ...checkNames(job)]
  if (lost.length > 0 || job.end?.state !== 'completed') return lost
  const code = await job.type('wait', job.id)
  return code === 0
    ? []
    : [`stuck: \`populi wait\` returns ${code}, although all files of ${job.plan.name} are at home`]
}

async function deleteCopies(round: Round): Promise<void> {
  await settle(round, async () => {
    const { copies } = keptShape.parse(
      JSON.parse(await round.insist(['files', '--on', 'desk', '--delete', '--json'])),
    )
    return copies
      .filter(({ isOfServer }) => !isOfServer)
      .map(({ name }) => `stuck: \`populi files --delete\` leaves a copy of ${name}, which no command uses`)
  })
}
