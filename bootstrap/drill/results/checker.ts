/** Compares the journals of the commands with the user's folder and with what populi has said. Each check returns its violations. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Execution, listUnseen, readExecutions, type WrittenFile } from './command.ts'
import type { JobPlan } from './plan.ts'

interface CheckedJob {
  readonly plan: JobPlan
  readonly folder: string
  readonly journal: string
  readonly earlier: CheckedJob | undefined
  readonly end:
    | { state: string; reason?: string | null | undefined; exitCode?: number | null | undefined }
    | undefined
  readonly wasInterrupted: boolean
}

const listFiles = (executions: readonly Execution[]): WrittenFile[] =>
  executions.flatMap(({ files }) => files)

/** Only the files of each member's last attempt are downloaded without being asked for. */
const readLastAttempts = ({ journal }: CheckedJob): Execution[] => [
  ...new Map(readExecutions(journal).map((one) => [one.member, one])).values(),
]

const complain = (text: string, files: readonly WrittenFile[]): string[] =>
  files.length === 0
    ? []
    : [`${text} ${files[0]?.path}${files.length > 1 ? ` and ${files.length - 1} more` : ''}`]

/** A download may rename a path while it is read. */
function unlessGone<Value>(read: () => Value): Value | undefined {
  try {
    return read()
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code !== 'ENOENT') throw thrown
    return undefined
  }
}

/** Leaves out `.populi`, which has unfinished downloads. */
const listPaths = (folder: string): string[] =>
  (unlessGone(() => readdirSync(folder, { withFileTypes: true })) ?? [])
    .filter(({ name }) => !name.startsWith('.populi'))
    .flatMap((entry) =>
      entry.isDirectory() ? listPaths(join(folder, entry.name)) : join(folder, entry.name),
    )

function readSignature(path: string): string {
  const content = unlessGone(() => readFileSync(path, 'latin1')) ?? ''
  return `${content.length} ${content.trimEnd()}`
}

/** A file counts under any name, because a conflict or an earlier attempt gives it another. */
function listMissing({ folder }: CheckedJob, executions: readonly Execution[]): WrittenFile[] {
  const sign = ({ bytes, text }: WrittenFile): string => `${bytes} ${text}`
  const moved = listFiles(executions).filter((file) => readSignature(join(folder, file.path)) !== sign(file))
  const present = new Set(moved.length === 0 ? [] : listPaths(folder).map(readSignature))
  return moved.filter((file) => !present.has(sign(file)))
}

/** No fault of this drill damages a file, or takes a machine away for good. */
export const checkOutput = (output: string): string[] =>
  ['as after a power cut', 'keeper was lost']
    .filter((words) => output.includes(words))
    .map((words) => `false alarm: populi has said "${words}"`)

/** Holds whenever `populi wait` returns 0. */
export function checkSuccess(job: CheckedJob): string[] {
  const { name, runsMs, exitCode } = job.plan
  const last = readLastAttempts(job)
  if (exitCode !== 0 || last.filter(({ hasEnded }) => hasEnded).length < runsMs.length)
    return [`false success: \`populi wait\` returned 0, but a command of ${name} has not`]
  return complain('false success: `populi wait` returned 0 without', listMissing(job, last))
}

/** Holds whenever `populi files --get` returns 0 after the end of the job. */
export const checkNothingWaits = (job: CheckedJob): string[] =>
  job.plan.kind === 'server'
    ? []
    : complain('unlisted: `populi files --get` returned 0 without', listMissing(job, readLastAttempts(job)))

/** Holds when the printed commands have been typed. */
export const checkAllAtHome = (job: CheckedJob): string[] =>
  complain('lost: no printed command fetches', listMissing(job, readExecutions(job.journal)))

/** Holds whichever attempts have been fetched. */
export function checkNames(job: CheckedJob): string[] {
  const last = listFiles(readLastAttempts(job))
  const usurpers = listFiles(readExecutions(job.journal)).filter(
    ({ path, bytes, text }) =>
      last.some((one) => one.path === path && one.text !== text) &&
      readSignature(join(job.folder, path)) === `${bytes} ${text}`,
  )
  return complain('outdated: an earlier attempt has the name', usurpers)
}

/** A task ends as its command does, unless its worker was shut down or the task before it has failed. */
export function checkEnd(job: CheckedJob): string[] {
  const { plan, end, earlier, wasInterrupted } = job
  if (end === undefined || plan.kind === 'server') return []
  // A task without a reason was never placed.
  if (wasInterrupted && end.reason) return []
  if (earlier !== undefined && earlier.end?.state !== 'completed') return []
  if (plan.exitCode === 0 ? end.state === 'completed' : end.exitCode === plan.exitCode) return []
  const when =
    readLastAttempts(job).length < plan.runsMs.length
      ? 'before a command started'
      : `although its command returns ${plan.exitCode}`
  return [`failed: ${plan.name} is ${end.state} (${end.reason ?? 'never placed'}) ${when}`]
}

/** A server finds all that it has written, and a task the results of the one in `--after`. */
export function checkInputs({ plan, journal, earlier }: CheckedJob): string[] {
  return readExecutions(journal).flatMap((execution, at, all) => {
    const before = earlier ? readLastAttempts(earlier) : plan.kind === 'server' ? all.slice(0, at) : []
    const unseen = execution.isReady ? listUnseen(journal, execution, listFiles(before)) : []
    return complain(`missing input: ${plan.name} started without`, unseen)
  })
}
