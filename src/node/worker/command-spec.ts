/** Puts a command together from its record, its GPUs and the outputs of its steps. */

import { CodedError, present } from '../../base/index.ts'
import { expandNamedPath, pathVariableName } from '../../base/values/index.ts'
import type { ExecutionSpec } from '../../exec/index.ts'
import { type Command, commandOf, type WorkerTask } from '../../task/index.ts'
import {
  applyImageEntrypoint,
  buildCommandSpec,
  buildContainerSpec,
  executionIdOf,
  formatEnvOverrideNotices,
  listPathMounts,
  runsImageDefaultCommand,
} from './execution-spec.ts'
import { SHARED_GPU_ENV } from './gpu-memory.ts'
import type { StepOutput } from './steps/step.ts'
import { renumberCudaDevices, renumberRocmDevices, type WorkerContext } from './worker-context.ts'

/** The running task that the command is to run inside, if any. */
export function findEnclosingTask(
  context: WorkerContext,
  { work, submitter }: WorkerTask,
): WorkerTask | undefined {
  const inside = work && commandOf(work)?.inside
  return inside === undefined ? undefined : context.taskAround(inside, submitter)
}

/** @throws CodedError `task.ended`, `path.missing` */
export function assembleCommand(
  context: WorkerContext,
  record: WorkerTask,
  outputs: readonly StepOutput[],
  { deadline, input }: Pick<ExecutionSpec, 'deadline' | 'input'>,
): { readonly spec: ExecutionSpec; readonly notices: string } {
  // A guest's command gets nothing of `[commands.env]`.
  const ofMachine = context.isGuest?.(record.submitter) ? {} : context.config.commandsEnv
  const overriding = Object.assign({}, ofMachine, ...outputs.map((one) => one.defaultEnv))
  const adapt = (typed: Command): Command =>
    outputs.reduce(
      (command, { translate }) => translate?.(command) ?? command,
      withoutExported(typed, overriding),
    )
  const asked = adapt(present(record.work && commandOf(record.work), 'a command'))
  const around = findEnclosingTask(context, record)
  if (asked.inside !== undefined && around === undefined)
    throw new CodedError('task.ended', { taskId: asked.inside.replace(/-.*/, '') })
  const image = outputs.find((one) => one.image)?.image
  let notices = outputs.map((one) => one.notices ?? '').join('')
  const owner = around ?? record
  // The image id is passed so that the folder's setup runs again when the image changes.
  const adapted = image && {
    ...asked,
    argv: applyImageEntrypoint(asked.argv, record.resources, image),
    env: { ...image.nonShellEnv, ...asked.env, POPULI_IMAGE_ID: image.id },
  }
  const wrapped = outputs.reduceRight((command, { wrap }) => wrap?.(command) ?? command, adapted ?? asked)
  const { cwd } = runsImageDefaultCommand(asked, record.resources) ? asked : wrapped
  if (cwd !== wrapped.cwd)
    notices += `populi: without a command, the image starts in its own working folder; only files in ${wrapped.cwd} are downloaded\n`
  const ofSharing = Object.entries(owner.resources?.share_gpu ? SHARED_GPU_ENV : {}).filter(
    ([name]) => !Object.hasOwn(context.config.commandsEnv, name),
  )
  const command = expandNamedPaths(
    within(around, adapt, {
      ...wrapped,
      cwd,
      env: Object.assign(Object.fromEntries(ofSharing), ...outputs.map((one) => one.defaultEnv), wrapped.env),
    }),
    owner.resources?.paths,
    context.config.paths,
  )
  const selected = selectDevices(context, owner, command.env)
  const devices = outputs.some((one) => one.hidesOtherCards?.())
    ? renumberCudaDevices(selected, context.devices.uuidsOf?.(executionIdOf(owner)) ?? [])
    : selected
  const given = Object.assign({}, ...outputs.map((one) => one.env), devices)
  const own = outputs
    .flatMap(({ mounts = [] }) => mounts)
    // A read-only folder may lie within a writable one.
    .sort((one, other) => Number(one.isReadOnly ?? false) - Number(other.isReadOnly ?? false))
  const named = (owner.resources?.paths ?? []).map((name) => ({
    path: present(context.config.paths[name], 'a named path'),
    isNamedPath: true,
    mounts: listPathMounts(owner, name),
  }))
  const container = buildContainerSpec(
    record,
    around,
    image,
    context.devices.environmentOf(executionIdOf(owner)),
    context.devices.deviceFilesOf?.(executionIdOf(owner)),
    context.isGuest?.(record.submitter),
  )
  const spec = {
    ...buildCommandSpec(record, command, deadline, given, input),
    folders: [...own.map((one) => ({ ...one, isNamedPath: false })), ...named],
    container:
      container && outputs.some((one) => one.dropsDacOverride)
        ? { ...container, dropsDacOverride: true }
        : container,
  }
  const meant = expandNamedPaths(
    withoutExported(asked, asked.env),
    owner.resources?.paths,
    context.config.paths,
  )
  return { spec, notices: notices + formatEnvOverrideNotices(meant.env, spec.env) }
}

/** Returns the environment variables that select the task's GPUs. A container gets indices, because older vLLM and DeepSpeed fail on UUIDs. */
export function selectDevices(
  { devices, config, images }: WorkerContext,
  record: WorkerTask,
  env: Command['env'],
): Readonly<Record<string, string>> {
  const execution = executionIdOf(record)
  const byBus = { CUDA_DEVICE_ORDER: 'PCI_BUS_ID' }
  if (record.resources?.image === undefined)
    return devices.environmentOf(execution, {
      ...(config.gpuIndices && byBus),
      ...config.commandsEnv,
      ...env,
    })
  const given = renumberRocmDevices(devices.environmentOf(execution))
  const uuids = given['CUDA_VISIBLE_DEVICES']
  if (!uuids?.startsWith('GPU-')) return given
  return images?.showsAllGpus()
    ? {
        ...devices.environmentOf(execution, byBus),
        NVIDIA_VISIBLE_DEVICES: 'all',
      }
    : { ...given, CUDA_VISIBLE_DEVICES: [...uuids.split(',').keys()].join() }
}

/** Removes those exported variables whose names are keys of `others`. */
function withoutExported(command: Command, others: object): Command {
  const { exported_names: names } = command
  if (names === undefined) return command
  const isKept = ([name]: [string, string]): boolean => !(Object.hasOwn(others, name) && names.includes(name))
  return { ...command, env: Object.fromEntries(Object.entries(command.env).filter(isKept)) }
}

/** Applies the enclosing task's working directory and environment as the command's defaults. */
function within(
  around: WorkerTask | undefined,
  adapt: (typed: Command) => Command,
  command: Command,
): Command {
  const other = around?.work && commandOf(around.work)
  if (other === undefined) return command
  return { ...command, cwd: command.cwd ?? other.cwd, env: { ...adapt(other).env, ...command.env } }
}

/**
 * Replaces each `@NAME` that the task requested with this machine's path. Any other `@` is left unchanged.
 * @throws CodedError `path.missing` when a name was removed after the task was placed.
 */
export function expandNamedPaths(
  command: Command,
  asked: readonly string[] | undefined,
  here: Readonly<Record<string, string>>,
): Command {
  if (asked === undefined) return command
  const paths = new Map(Object.entries(here).filter(([name]) => asked.includes(name)))
  const missing = asked.find((name) => !paths.has(name))
  if (missing !== undefined) throw new CodedError('path.missing', { node: 'the machine', name: missing })
  const placed = (word: string): string => expandNamedPath(word, paths)
  const [program, ...rest] = command.argv
  return {
    ...command,
    argv: [placed(program), ...rest.map(placed)],
    cwd: command.cwd && placed(command.cwd),
    env: Object.fromEntries([
      ...Object.entries(command.env).map(([name, value]) => [name, placed(value)]),
      ...Array.from(paths, ([name, path]) => [pathVariableName(name), path]),
    ]),
  }
}
