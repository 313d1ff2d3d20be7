/**
 * The requirements of a task: hardware, kind of work and priority. The task core, placement and the worker all need them and may not import each other, so
 * they are defined here in `base`. The names of the resources are those of the message that carries a task to its worker.
 */
import { z } from 'zod'
import { gpuBuildsSchema } from './cuda-builds.ts'
import { LIMITS } from './limits.ts'
import { formatSize } from './size-text.ts'

/** Such as `550`, `550.54` or `12.4`. Versions are compared number by number. */
const version = z.string().regex(/^\d{1,5}(\.\d{1,5}){0,3}$/, 'must be a version such as 550.54')

/** Matches a container image name with optional registry, tag or digest. A leading dash is rejected: the engine would read it as an option. */
export const IMAGE_NAME_PATTERN = /^[A-Za-z0-9[][\w.:/@[\]-]*$/

export const GPU_KINDS = ['nvidia', 'amd'] as const
export type GpuKind = (typeof GPU_KINDS)[number]
/** The GPU vendors that a task can request. With `any`, either will do, but all GPUs of the task come from the same vendor. */
export const GPU_KIND_CHOICES = [...GPU_KINDS, 'any'] as const

export const SERVER_KEY_PATTERN = /^[0-9a-f]{32}$/

const texts = z.array(z.string()).readonly()

const declaredResourcesSchema = z.object({
  /** The number of GPUs reserved for the task. A task that reserves none sees no GPU. */
  gpus: z.number().int().min(0).max(LIMITS.gpuDevicesMax).optional(),
  /** The GPU vendor. If absent, workers assume `nvidia`. The submitter sets `amd` if the mesh has only AMD GPUs. */
  gpu_kind: z.enum(GPU_KIND_CHOICES).optional(),
  /** Set from `placement.gpuChoice`, and for model servers. Without it, the task gets the fastest GPU that fits. */
  smallest_gpu: z.boolean().optional(),
  /** Set from the task's packages: only a card that runs one of these builds is given to it. */
  gpu_builds: gpuBuildsSchema.optional(),
  /** Free memory that each GPU of the task must have, in MiB. */
  min_vram_mib: z.number().int().positive().optional(),
  /** Cores that the machine must have, whether or not they are free. */
  cpus: z.number().int().positive().optional(),
  /** Cores that the worker reserves for the task. */
  cores: z.number().min(LIMITS.commandCoresMin).max(LIMITS.commandCoresMax).optional(),
  /** Memory that the worker reserves for the task, in MiB. */
  memory_mib: z.int().positive().max(LIMITS.commandMemoryMibMax).optional(),
  /** The task runs only on a node that has all of these labels. */
  labels: z.array(z.string().min(1).max(LIMITS.labelCharsMax)).max(LIMITS.labelsMax).readonly().optional(),
  /** Named paths that the worker must define in `[paths]`. Only these are expanded in the command. */
  paths: z.array(z.string().min(1).max(LIMITS.pathNameCharsMax)).max(LIMITS.pathsMax).readonly().optional(),
  /** The command runs in a container of this image. */
  image: z.string().regex(IMAGE_NAME_PATTERN).max(LIMITS.imageNameCharsMax).optional(),
  min_driver: version.optional(),
  min_cuda: version.optional(),
  /** All GPUs of the task must be connected by NVLink. */
  same_nvlink: z.boolean().optional(),
  /** The task's GPUs may be shared with other tasks that also set this. */
  share_gpu: z.boolean().optional(),
  /** The memory limit in MiB for all of the command's processes together. The kernel kills the command if it is exceeded. */
  max_memory_mib: z.int().min(LIMITS.commandMemoryMibMin).max(LIMITS.commandMemoryMibMax).optional(),
  /** The CPU limit, in cores, for all of the command's processes together. */
  max_cores: z.number().min(LIMITS.commandCoresMin).max(LIMITS.commandCoresMax).optional(),
  /** Parts of the names of the GPUs that will do, separated by commas. */
  gpu_model: z.string().optional(),
  min_compute: z.string().optional(),
  /** The container has the entry point, user and stop signal of its image. */
  image_defaults: z.boolean().optional(),
  /** The worker pulls the image even if it has it. */
  pull: z.boolean().optional(),
  /** Named paths in the container, each as `NAME:TARGET[:ro]`. */
  mounts: texts.optional(),
  /** Milliseconds between SIGTERM and SIGKILL. */
  grace: z.int().min(0).max(LIMITS.taskGraceMsMax).optional(),
  /** Milliseconds for which the command may do nothing. */
  idle_timeout: z.int().min(LIMITS.idleTimeoutMsMin).optional(),
  restart: z.enum(['always', 'never']).optional(),
  /** The key under which the worker keeps the data of a server from one task to the next. */
  server: z.string().regex(SERVER_KEY_PATTERN).optional(),
  keep_beside: z.boolean().optional(),
  same_path: z.boolean().optional(),
  no_same_path: z.boolean().optional(),
  /** Paths in the folder that are downloaded while the command runs. */
  live: texts.optional(),
  /** The values of `--dataset`, which only its feature reads further. */
  datasets: texts.optional(),
  /** The paths outside the folder that are uploaded with it, as `readOutsidePaths` reads them. */
  outside: texts.optional(),
})
export type Resources = Readonly<z.output<typeof declaredResourcesSchema>>

/** The user's own build of an image. `on` names the machines that have any build of it. */
export const imageBuildSchema = z.object({
  engine: z.enum(['podman', 'docker']),
  created_unix_ms: z.int().min(0).max(8.64e15),
  on: z.array(z.string().max(LIMITS.idBytesMax)).max(LIMITS.rosterMax),
})

/** Whether a task has `--restart never`. */
export const neverRestarts = (resources: Resources | undefined): boolean => resources?.restart === 'never'

/** Whether a task runs with the entry point, user and stop signal of its image. */
export const usesImageDefaults = (resources: Resources | undefined): boolean =>
  resources?.image_defaults === true

/** Stands for the program of a task that has an image but no command, because records and task lists need one. */
export const imageCommandPlaceholder = (image: string): string => `image:${image}`

/** Parses a task's resources. `gpus` defaults to 1 if any other GPU option is set. */
export const resourcesSchema = declaredResourcesSchema.transform((needed): Resources => {
  const { gpus, gpu_kind, min_vram_mib, min_driver, min_cuda, same_nvlink, share_gpu } = needed
  const aboutGpus = [
    gpu_kind,
    min_vram_mib,
    min_driver,
    min_cuda,
    same_nvlink,
    share_gpu,
    needed.gpu_model,
    needed.min_compute,
  ]
  const asksForOne = gpus === undefined && aboutGpus.some((value) => value !== undefined && value !== false)
  return asksForOne ? { ...needed, gpus: 1 } : needed
})

/** Whether the task asks for something that only NVIDIA's GPUs have. */
export const needsNvidia = ({ min_driver, min_cuda, same_nvlink, min_compute }: Resources): boolean =>
  (min_driver ?? min_cuda ?? min_compute) !== undefined || same_nvlink === true

export function acceptsGpuKind(resources: Resources, kind: GpuKind): boolean {
  const { gpu_kind: wanted = 'nvidia' } = resources
  return (wanted === kind || wanted === 'any') && (kind === 'nvidia' || !needsNvidia(resources))
}

/** The workload categories. A task's category determines over which kinds of network connection it may be sent. */
export const WORK_TYPES = {
  agent: 'work without a GPU of its own, such as a step of an agent',
  inference: 'work on GPUs that is short enough to be repeated',
  training: 'long work on GPUs that transfers much data',
  collectives: 'one of several parts that exchange data all the time',
} as const
export type WorkType = keyof typeof WORK_TYPES

export const QUEUE_MODES = ['parallel', 'interrupt', 'collect'] as const

export const taskRequirementsSchema = z.object({
  resources: resourcesSchema.optional(),
  /** The default is `inference` for a task with GPUs, and `agent` for any other. */
  workType: z.enum(Object.keys(WORK_TYPES) as WorkType[]).optional(),
  /** The waiting task with the highest priority starts first. The default is `LIMITS.taskPriorityDefault`. */
  priority: z.number().int().min(0).max(LIMITS.taskPriorityMax).optional(),
  /** Running tasks with a lower priority and checkpoints are stopped for it. */
  preempts: z.boolean().optional(),
  /** Waiting tasks of different sessions are started round-robin. All tasks without a session count as one session. */
  session: z.string().min(1).max(LIMITS.sessionCharsMax).optional(),
  /** How the task is queued relative to the unfinished tasks of its session. The default is `parallel`. */
  queue: z.enum(QUEUE_MODES).optional(),
  /** The task fails if no node has capacity now, instead of waiting. */
  noWait: z.boolean().optional(),
  /** Excludes machines with the role `worker`, because a malicious result could run code in the caller. Only the submitter reads this. */
  adminsOnly: z.boolean().optional(),
  /** The task has inputs that its user has allowed only for trusted machines, so `--on` does not stand for trust. */
  trustedOnly: z.boolean().optional(),
  /** For a keeper: the peer ids of the workers that the task's own machine trusts with secrets. They replace the keeper's list. */
  trustedWorkers: z.array(z.string().max(LIMITS.idBytesMax)).max(LIMITS.rosterMax).readonly().optional(),
})
export type Demand = Readonly<z.output<typeof taskRequirementsSchema>>

export const workTypeOf = ({ workType, resources = {} }: Demand): WorkType =>
  workType ?? ((resources.gpus ?? 0) > 0 ? 'inference' : 'agent')

export const listDatasetOptions = (resources: Resources | undefined): readonly string[] =>
  resources?.datasets ?? []

/** The state in which a task had a data set. Equal states have the same names, sizes, modification times and change times. */
export const datasetStatesSchema = z
  .array(
    z.object({
      name: z.string().max(LIMITS.copyPathCharsMax),
      state: z.string().max(LIMITS.idBytesMax),
      files: z.int().min(0),
      bytes: z.int().min(0),
    }),
  )
  .max(LIMITS.taskDatasetsMax)
type DatasetState = z.output<typeof datasetStatesSchema>[number]

/** The states that hold for all members, ranks and attempts of a task (ADR 0129). */
export const fixedDatasetsSchema = z
  .array(
    datasetStatesSchema.element.extend({
      /** The value of `--dataset`, because a retry may give the name to another folder. */
      option: z.string().optional(),
      /** The peer ids of the workers that have taken this state. */
      holders: z.array(z.string().max(LIMITS.idBytesMax)).max(LIMITS.rosterMax).optional(),
      /** Set if the source was out of reach: the age of the copy that was taken instead. */
      ageMs: z.number().min(0).optional(),
    }),
  )
  .max(LIMITS.taskDatasetsMax)
export type FixedDataset = z.output<typeof fixedDatasetsSchema>[number]

/** A stored state may lack the part after the dash, which only the source could add. */
export const isSameDatasetState = (one: string, other: string): boolean =>
  one === other || one.startsWith(`${other}-`) || other.startsWith(`${one}-`)

/** Adds the value of `--dataset` to the states that lack it. */
export const withDatasetOptions = (
  states: readonly FixedDataset[] | undefined,
  resources: Resources | undefined,
): FixedDataset[] | undefined =>
  states?.map((one) => ({
    ...one,
    option: one.option ?? listDatasetOptions(resources).find((text) => text.endsWith(`:${one.name}`)),
  }))

export const formatDatasetState = ({ state, files, bytes }: DatasetState): string =>
  `${files} ${files === 1 ? 'file' : 'files'}, ${formatSize(bytes)}, state ${state}`
