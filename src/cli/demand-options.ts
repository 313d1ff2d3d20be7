/** Options of `run` and `submit` for the machine that a task needs and for how it waits for one. */
import type { Command } from 'commander'
import {
  CodedError,
  type Demand,
  GPU_KIND_CHOICES,
  IMAGE_NAME,
  LIMITS,
  MiB,
  needsNvidia,
  QUEUE_MODES,
  type Resources,
  WORK_TYPES,
  type WorkType,
} from '../base/index.ts'
import {
  decimalKind,
  labelsKind,
  pathNamesKind,
  Refused,
  sizeKind,
  textKind,
  valueFrom,
  wordKind,
} from '../base/values/index.ts'
import { choiceOption, memoryOption, numberOption, optionOf } from './options.ts'

export interface DemandOptions {
  readonly gpus?: number
  readonly gpuKind?: Resources['gpu_kind']
  /** In MiB. */
  readonly minVram?: number
  readonly cpus?: number
  readonly cores?: number
  /** In MiB. */
  readonly memory?: number
  /** In MiB. */
  readonly maxMemory?: number
  readonly maxCores?: number
  readonly label?: readonly string[]
  readonly path?: readonly string[]
  readonly image?: string
  readonly minDriver?: string
  readonly minCuda?: string
  readonly sameNvlink?: boolean
  readonly shareGpu?: boolean
  readonly workType?: WorkType
  readonly priority?: number
  readonly session?: string
  readonly queue?: Demand['queue']
  /** `--no-wait` sets it to `false`. */
  readonly wait?: boolean
}

const WORK_TYPE_NAMES = Object.keys(WORK_TYPES) as WorkType[]

/** Registry, path, tag and digest, as both engines read them. */
const REFERENCE =
  /^(([\w.-]+[.:][\w.-]+|\[[\w:]+\](:\d+)?)\/)?[a-z0-9][a-z0-9._-]*(\/[a-z0-9][a-z0-9._-]*)*(:\w[\w.-]*)?(@\w+:[0-9a-f]+)?$/

const imageKind = wordKind(
  'the name of an image, such as pytorch/pytorch or ghcr.io/team/app:1.2',
  (text) => {
    const name = text.replace(/^docker:\/\//, '')
    const isValid = name.length <= LIMITS.imageNameCharsMax && IMAGE_NAME.test(name) && REFERENCE.test(name)
    return isValid
      ? name
      : new Refused(/[A-Z]/.test(name) ? 'only a tag may have capital letters' : undefined)
  },
)

export function addHardwareOptions(command: Command): Command {
  return addMachineOptions(addGpuOptions(addImageOption(command)))
}

export function addImageOption(command: Command): Command {
  return command.option(
    '--image <name>',
    'run the command in a container of this image, with podman or Docker; it replaces the entry point of the image',
    optionOf('--image', imageKind),
  )
}

function addGpuOptions(command: Command): Command {
  return command
    .option(
      '--gpus <n>',
      'number of GPUs that only this task may use',
      numberOption('--gpus', LIMITS.gpuDevicesMax),
    )
    .option(
      '--gpu-kind <kind>',
      'kind of the GPUs: nvidia, amd or any; asks for one GPU if --gpus is missing (default: amd if the mesh has no other kind, otherwise nvidia)',
      (text: string) =>
        choiceOption('--gpu-kind', GPU_KIND_CHOICES)(OTHER_NAMES_OF_KINDS.get(text.toLowerCase()) ?? text),
    )
    .option(
      '--min-vram <size>',
      'free memory that each GPU must have, such as 20GiB (GiB and G are 1024³ bytes, GB is 1000³); this option and the next four ask for one GPU if --gpus is missing',
      memoryOption('--min-vram'),
    )
    .option(
      '--min-driver <version>',
      'oldest NVIDIA driver that is accepted, such as 550.54',
      versionOption('--min-driver'),
    )
    .option(
      '--min-cuda <version>',
      'CUDA version that the driver must support, such as 12.4',
      versionOption('--min-cuda'),
    )
    .option('--same-nvlink', 'use only GPUs that are connected by NVLink')
    .option('--share-gpu', 'share the GPUs with other tasks that also have this option')
}

function addMachineOptions(command: Command): Command {
  return command
    .option(
      '--cores <n>',
      'reserve this many CPU cores, such as 8 or 0.5, and wait until they are free',
      optionOf('--cores', decimalKind(LIMITS.commandCoresMin, LIMITS.commandCoresMax)),
    )
    .option(
      '--memory <size>',
      'reserve this much memory, such as 24GiB, and wait until it is free',
      optionOf('--memory', sizeKind({ unitBytes: MiB, min: 1, max: LIMITS.commandMemoryMibMax })),
    )
    .option(
      '--cpus <n>',
      'number of CPU cores that the machine must have, free or not',
      numberOption('--cpus', LIMITS.commandCoresMax, 1),
    )
    .option(
      '--max-memory <size>',
      'end the command if its processes together need more memory than this, such as 8GiB; only a node that runs as a service can enforce this option and the next',
      optionOf(
        '--max-memory',
        sizeKind({ unitBytes: MiB, min: LIMITS.commandMemoryMibMin, max: LIMITS.commandMemoryMibMax }),
      ),
    )
    .option(
      '--max-cores <n>',
      'slow the command down to the CPU time of this many cores, such as 4 or 0.5',
      optionOf('--max-cores', decimalKind(LIMITS.commandCoresMin, LIMITS.commandCoresMax)),
    )
    .option(
      '--label <label>',
      'label that the node must have; can be repeated, or contain several labels separated by commas',
      labelOption,
    )
    .option(
      '--path <name>',
      'run on a node that has this name in its [paths], and replace @NAME in the command, --cwd and --env by the path there; can be repeated',
      pathOption,
    )
    .option(
      '--work-type <type>',
      `kind of work: ${WORK_TYPE_NAMES.join(', ')} (default: inference if the task needs GPUs, otherwise agent)`,
      choiceOption('--work-type', WORK_TYPE_NAMES),
    )
}

export function addDemandOptions(command: Command): Command {
  return addHardwareOptions(command)
    .option(
      '--priority <n>',
      `priority from 0 to ${LIMITS.taskPriorityMax}; of the waiting tasks, the highest starts first (default: ${LIMITS.taskPriorityDefault})`,
      numberOption('--priority', LIMITS.taskPriorityMax),
    )
    .option(
      '--session <name>',
      'name of a group of tasks; waiting tasks of different groups take turns',
      sessionOption,
    )
    .option(
      '--queue <mode>',
      '`interrupt` ends the earlier tasks of the session; `collect` waits for them, and replaces an equal command that still waits (default: parallel)',
      choiceOption('--queue', QUEUE_MODES),
    )
    .option('--no-wait', 'fail instead of waiting if no node has free capacity now')
}

export function demandOf(options: DemandOptions): Demand {
  const { workType, priority, session, queue, wait } = options
  const resources = given({
    gpus: options.gpus,
    gpu_kind: options.gpuKind,
    min_vram_mib: options.minVram,
    cpus: options.cpus,
    cores: options.cores,
    memory_mib: options.memory,
    labels: options.label,
    paths: options.path,
    image: options.image,
    min_driver: options.minDriver,
    min_cuda: options.minCuda,
    same_nvlink: options.sameNvlink,
    share_gpu: options.shareGpu,
    max_memory_mib: options.maxMemory,
    max_cores: options.maxCores,
  })
  if (options.gpuKind === 'amd' && needsNvidia(resources))
    throw new CodedError('input.invalid', {
      field: '--gpu-kind',
      got: 'amd',
      accepts: 'nvidia, because --min-driver, --min-cuda and --same-nvlink are about its GPUs',
    })
  return given({
    resources: Object.keys(resources).length === 0 ? undefined : resources,
    workType,
    priority,
    session,
    queue,
    noWait: wait === false ? true : undefined,
  })
}

/** Without the options that were not given, which JSON would turn into `null`. */
function given<Fields extends object>(fields: Fields): Partial<Fields> {
  return Object.fromEntries(
    Object.entries(fields).filter(([, value]) => value !== undefined),
  ) as Partial<Fields>
}

const OTHER_NAMES_OF_KINDS = new Map(Object.entries({ cuda: 'nvidia', rocm: 'amd', radeon: 'amd' }))

function versionOption(flag: string): (text: string) => string {
  const kind = wordKind('a version number such as 550.54', (text) =>
    /^\d{1,5}(\.\d{1,5}){0,3}$/.test(text) ? text : new Refused(),
  )
  return optionOf(flag, kind)
}

/** Collects the labels of several `--label` options. */
function labelOption(text: string, before: readonly string[] = []): readonly string[] {
  const labels = valueFrom(labelsKind, '--label', text)
  return valueFrom(labelsKind, '--label', [...before, ...(labels.length === 0 ? [''] : labels)])
}

function pathOption(text: string, before: readonly string[] = []): readonly string[] {
  const names = valueFrom(pathNamesKind, '--path', text)
  return valueFrom(pathNamesKind, '--path', [...new Set([...before, ...(names.length === 0 ? [''] : names)])])
}

export const sessionOption = optionOf(
  '--session',
  textKind(`1 to ${LIMITS.sessionCharsMax} characters`, LIMITS.sessionCharsMax),
)
