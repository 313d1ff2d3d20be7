/** Translates between the record of an attempt and the executor: what to run, and how it ended. */

import {
  CodedError,
  type ExecutionId,
  formatMemory,
  formatNoticeLines,
  hasResourceLimits,
  imageCommandPlaceholder,
  keepsCopy,
  LIMITS,
  notice,
  quoteForShell,
  type Resources,
  type SerializedError,
  serverKeyOf,
  usesImageDefaults,
} from '../../base/index.ts'
import { formatLocalTime, parsePathMount } from '../../base/values/index.ts'
import type { DeviceFile, ImageBuild, ResolvedImage } from '../../exec/index.ts'
import {
  type ExecutionDeadline,
  type ExecutionEnd,
  type ExecutionSpec,
  type FunctionSpec,
  type InputSource,
  NO_DEADLINE,
  type UnkillableProcess,
} from '../../exec/index.ts'
import {
  type AttemptName,
  attemptLabel,
  buildAttemptTraceparent,
  type Command,
  type FunctionCall,
  listSecretValues,
  type Outcome,
  type WorkerTask,
} from '../../task/index.ts'

/** The id of the single execution that an attempt can have. */
export function executionIdOf(attempt: AttemptName & { readonly taskId: number | string }): ExecutionId {
  return `${attempt.taskId}-${attemptLabel(attempt)}` as ExecutionId
}

/**
 * @param deadline `undefined`: no lease limits the execution.
 * @param given variables of the node, such as those that select GPUs. The task's own variables cannot override them.
 */
export function buildCommandSpec(
  record: WorkerTask,
  command: Command,
  deadline: ExecutionDeadline | undefined,
  given: Readonly<Record<string, string>>,
  input: InputSource | undefined,
): ExecutionSpec {
  const traceparent = buildAttemptTraceparent(record)
  const { resources = {} } = record
  // An empty value marks the share of a short array member, which must see no difference to a member without a reservation.
  const { POPULI_CORES: told, ...env } = command.env
  const isShare = told === ''
  const cores = isShare ? undefined : resources.cores
  return {
    executionId: executionIdOf(record),
    argv: command.argv,
    cwd: command.cwd,
    startsAtHome: true,
    env: {
      ...(isShare ? env : command.env),
      ...given,
      POPULI_TASK_ID: String(record.taskId),
      ...(cores !== undefined && { POPULI_CORES: String(cores) }),
      // A command can use the token to fence its writes to storage that it shares with other attempts.
      ...(record.leaseId === undefined ? {} : { POPULI_FENCING_TOKEN: String(record.leaseId) }),
      ...(traceparent === undefined ? {} : { TRACEPARENT: traceparent }),
    },
    ...(cores !== undefined && { defaultEnv: { OMP_NUM_THREADS: String(Math.max(1, Math.floor(cores))) } }),
    deadline: deadline ?? NO_DEADLINE,
    input,
    terminal: command.terminal,
    ...(command.connection && { lingers: true }),
    reservedMib: resources.memory_mib,
    ...(hasResourceLimits(resources) && {
      limits: { memoryMib: resources.max_memory_mib, cores: resources.max_cores },
    }),
  }
}

/** The same for all attempts of a task. It includes the submitter, so that no other node can claim the task's volumes. */
export const volumeKeyOf = ({
  taskId,
  submitter,
  idempotencyKey,
}: Pick<WorkerTask, 'taskId' | 'submitter' | 'idempotencyKey'>): string =>
  `${taskId} ${submitter} ${idempotencyKey}`

/** @param around the enclosing task, if the command runs inside one. @returns `undefined` for a task without an image. */
export function buildContainerSpec(
  record: WorkerTask,
  around: WorkerTask | undefined,
  resolved: ResolvedImage | undefined,
  devices: Readonly<Record<string, string>>,
  deviceFiles?: readonly DeviceFile[],
  isGuest = false,
): ExecutionSpec['container'] {
  const image = (around ?? record).resources?.image
  if (image === undefined) return undefined
  const key = isGuest ? undefined : serverKeyOf(record.resources)
  return {
    image,
    resolved,
    usesImageDefaults: usesImageDefaults((around ?? record).resources),
    inside: around && executionIdOf(around),
    ...(keepsCopy(record.resources) && { volumeKey: key ?? volumeKeyOf(record) }),
    gpus: devices['CUDA_VISIBLE_DEVICES']?.split(',').filter(Boolean),
    deviceFiles,
    secretNames: [...listSecretValues(record.work), ...listSecretValues(around?.work)].map(([name]) => name),
  }
}

/** @returns a line if the worker runs another build of an image than the user has. */
export function formatOtherBuildWarning(
  image: string,
  own: NonNullable<Command['image_build']>,
  used: ImageBuild,
  node: string,
): string {
  if (own.created_unix_ms === used.createdUnixMs) return ''
  const load = quoteForShell(['populi', 'run', '--no-project', '--on', node, '--', used.engine, 'load'])
  const [here, there] = [own.created_unix_ms, used.createdUnixMs].map((ms) => formatLocalTime(ms))
  const command = `${quoteForShell([own.engine, 'save', image])} | ${load}`
  return notice('task.other_image', { node, image, here, there, command })
    .map(({ text }) => `populi: ${text}\n`)
    .join('')
}

/** With `--image-defaults`, joins entry point and arguments as an engine would, so that a setup can precede them. @throws CodedError */
export function applyImageEntrypoint(
  argv: Command['argv'],
  resources: Resources | undefined,
  resolved: ResolvedImage,
): Command['argv'] {
  const image = resources?.image
  if (image === undefined || !usesImageDefaults(resources)) return argv
  const given = argv[0] === imageCommandPlaceholder(image) ? argv.slice(1) : argv
  const [program, ...rest] = [...resolved.entrypoint, ...(given.length > 0 ? given : resolved.command)]
  if (!program) throw new CodedError('container.no_command', { image })
  return [program, ...rest]
}

/** The default command of an image may name files in its `WORKDIR`, so it starts there even if the task has an uploaded folder. */
export const runsImageDefaultCommand = ({ argv }: Command, resources: Resources | undefined): boolean =>
  usesImageDefaults(resources) &&
  argv.length === 1 &&
  argv[0] === imageCommandPlaceholder(resources?.image ?? '')

/** An entry point may be a wrapper or a tool, so only the user can decide to run the setup through it. */
export function formatSetupOrderWarning(setup: string | undefined, { entrypoint }: ResolvedImage): string {
  if (setup === undefined || entrypoint[0] === undefined || setup.includes(entrypoint[0])) return ''
  return formatNoticeLines(notice('container.setup_order', { command: quoteForShell(entrypoint) }))
}

/** The values of `--mount` for one named path. @throws CodedError `input.invalid` */
export const listPathMounts = (
  { resources }: WorkerTask,
  name: string,
): readonly ReturnType<typeof parsePathMount>[] =>
  (resources?.mounts ?? []).map((text) => parsePathMount(text)).filter((mount) => mount.name === name)

/** Formats one notice per `--env` variable that the node has overridden. Omits the values, which may be secret. */
export function formatEnvOverrideNotices(
  asked: Readonly<Record<string, string>>,
  given: Readonly<Record<string, string>>,
): string {
  const why = (name: string): string =>
    /_VISIBLE_DEVICES$|^CUDA_DEVICE_ORDER$|^DRI_PRIME$/.test(name)
      ? `the node assigns its GPUs${given[name] ? '' : '; ask for them with --gpus'}`
      : 'the node sets this variable'
  return Object.keys(asked)
    .filter((name) => (given[name] ?? '') !== asked[name])
    .map((name) => `populi: your ${name} is not used, because ${why(name)}\n`)
    .join('')
}

/** The same as `buildCommandSpec` for the call of a function. */
export function buildFunctionSpec(
  record: WorkerTask,
  call: FunctionCall,
  deadline: ExecutionDeadline | undefined,
  devices: Readonly<Record<string, string>>,
): FunctionSpec {
  return {
    executionId: executionIdOf(record),
    name: call.name,
    inputJson: call.input_json,
    taskId: String(record.taskId),
    fencingToken: record.leaseId,
    traceparent: buildAttemptTraceparent(record),
    env: devices,
    hasDevices: (record.resources?.gpus ?? 0) > 0,
    deadline: deadline ?? NO_DEADLINE,
  }
}

export function buildAttemptOutcome(
  end: ExecutionEnd,
  outputBytes: number,
  resources: Resources = {},
): Outcome {
  const unproven = end.remaining && remainingText(end.remaining)
  const { signal, quiet, usage } = end
  const about = { exitCode: end.exitCode, signal, quiet, unproven, outputBytes, ...(usage && { usage }) }
  switch (end.cause) {
    case 'exited':
      return {
        cause: 'exited',
        ...about,
        ...(end.error === undefined ? {} : { error: formatOutcomeError(end.error) }),
        ...(end.left === undefined ? {} : { left: [...end.left] }),
        ...(end.valueJson === undefined ? {} : { valueJson: end.valueJson }),
        ...memoryFailure(end, resources),
      }
    case 'spawn-failed':
    case 'guardian-lost': {
      const shape = end.error ?? new CodedError('internal', { reason: end.cause }).toShape()
      return { cause: end.cause, ...about, error: formatOutcomeError(shape), errorCode: shape.code }
    }
    case 'deadline':
      return { cause: 'lease-lost', ...about, error: 'the lease ran out, so the guardian ended the command' }
    case 'killed-on-order':
      return { cause: 'cancelled', ...about, error: 'the command was ended on request' }
  }
}

function memoryFailure(
  { shortage, exitCode, memoryUse = [] }: ExecutionEnd,
  { max_memory_mib: mib }: Resources,
): Pick<Outcome, 'outOfMemory' | 'error'> {
  if (shortage === undefined || exitCode === 0) return {}
  const error =
    shortage === 'limit' && mib !== undefined
      ? `the command needed more memory than its limit of ${formatMemory(mib)}`
      : ['the machine had no memory left for the command', ...memoryUse].join('; ')
  return { outOfMemory: true, error }
}

/** Describes the processes that could not be killed, and how to kill them. The text says "there", so the caller must name the node. */
function remainingText(remaining: readonly UnkillableProcess[]): string {
  const barred = remaining.filter(({ isProtected }) => isProtected)
  const named = barred.length === 0 ? remaining : barred
  const names = named.map(({ pid, command }) => `${command} (pid ${pid})`).join(', ')
  const still = `${names} ${named.length === 1 ? 'is' : 'are'} still running there`
  if (barred.length === 0) return `${still}, although KILL was sent`
  const pids = barred.map(({ pid }) => pid).join(' ')
  return `${still}, and the account of the node may not end ${named.length === 1 ? 'it' : 'them'}: type \`sudo kill ${pids}\` there`
}

/** These errors include their hint, because only the worker knows its container engine, and why a build has failed. */
export const formatOutcomeError = ({ code, message, hint }: SerializedError): string =>
  (/^(container|environment)\./.test(code) ? `${message}; ${hint}` : message).slice(
    0,
    LIMITS.errorTextBytesMax,
  )
