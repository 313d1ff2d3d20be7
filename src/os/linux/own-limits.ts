/**
 * The limits that control groups of version 1 or 2 set for this process, as in a container (cgroups(7)). Every group up to the root
 * counts. Node.js reads only some of them, and `/proc/meminfo` and `/proc/stat` always describe the whole machine.
 */
import { join, relative } from 'node:path'
import { readKernelFile } from './kernel-files.ts'

interface MemoryGroup {
  readonly folder: string
  readonly limitBytes: number
}

export class OwnCgroupLimits {
  /** The lowest memory limit of the enclosing cgroups, or `Infinity` if there is none. */
  readonly memoryBytes: number
  /** The CPU quota in cores, possibly fractional, or `Infinity` if there is none. */
  readonly cores: number
  private readonly memoryGroups: readonly MemoryGroup[]
  private readonly oomCounterFile: string | undefined
  private readonly cpuFolder: string | undefined

  /** @param machineBytes the machine's total memory; higher limits are ignored. @param root a prefix for all paths. */
  constructor(machineBytes: number, root = '/') {
    const memoryFolders = groupFolders('memory', root)
    this.oomCounterFile = [
      join(root, 'proc/vmstat'),
      ...memoryFolders.flatMap((folder) => [
        join(folder, 'memory.oom_control'),
        join(folder, 'memory.events'),
      ]),
    ].findLast((file) => fieldOf(readKernelFile(file), 'oom_kill') !== undefined)
    this.memoryGroups = memoryFolders
      .map((folder) => ({ folder, limitBytes: memoryLimitIn(folder) }))
      .filter(({ limitBytes }) => limitBytes < machineBytes)
    this.memoryBytes = Math.min(...this.memoryGroups.map(({ limitBytes }) => limitBytes))
    const quotas = groupFolders('cpu', root).map((folder) => ({ folder, cores: quotaIn(folder) }))
    this.cores = Math.min(...quotas.map(({ cores }) => cores))
    this.cpuFolder = quotas.find(({ cores }) => Number.isFinite(cores) && cores === this.cores)?.folder
  }

  /** The memory that the limits leave for a new program. The file cache counts as free, because the kernel can drop it. */
  availableBytes(): number {
    return Math.min(
      ...this.memoryGroups.map(({ folder, limitBytes }) => {
        const stat = readKernelFile(join(folder, 'memory.stat'))
        const cached = (name: string): number => fieldOf(stat, `total_${name}`) ?? fieldOf(stat, name) ?? 0
        const used = numberIn(folder, 'memory.current') ?? numberIn(folder, 'memory.usage_in_bytes') ?? 0
        return Math.max(0, limitBytes - Math.max(0, used - cached('active_file') - cached('inactive_file')))
      }),
    )
  }

  /** How many processes the kernel has killed for lack of memory, in the nearest group that counts them or else on the machine. */
  countOomKills(): number {
    return this.oomCounterFile === undefined
      ? 0
      : (fieldOf(readKernelFile(this.oomCounterFile), 'oom_kill') ?? 0)
  }

  /** The CPU time used by the cgroup that has the quota. `undefined` without a quota or without CPU accounting in that cgroup. */
  usedCpuMs(): number | undefined {
    if (this.cpuFolder === undefined) return undefined
    const microseconds = fieldOf(readKernelFile(join(this.cpuFolder, 'cpu.stat')), 'usage_usec')
    if (microseconds !== undefined) return microseconds / 1e3
    const nanoseconds = numberIn(this.cpuFolder, 'cpuacct.usage')
    return nanoseconds === undefined ? undefined : nanoseconds / 1e6
  }
}

/** The folders of this process's group and of its visible ancestors, for one controller. */
function groupFolders(controller: string, root: string): readonly string[] {
  const groups = [...readKernelFile(join(root, 'proc/self/cgroup')).matchAll(/^\d+:([^:]*):(.*)$/gm)]
  const legacy = groups.find(([, names = '']) => names.split(',').includes(controller))
  const group = (legacy ?? groups.find(([, names]) => names === ''))?.[2]
  if (group === undefined) return []
  const mounts = readKernelFile(join(root, 'proc/self/mountinfo')).matchAll(
    /^\S+ \S+ \S+ (\S+) (\S+) .* - (cgroup2?) \S+ (\S+)$/gm,
  )
  return [...mounts].flatMap(([, top = '', place = '', type, options = '']) => {
    const isOwn = legacy === undefined ? type === 'cgroup2' : options.split(',').includes(controller)
    // A container without a cgroup namespace has its own cgroup as the root of the mount.
    const names = relative(unescaped(top), group).split('/').filter(Boolean)
    if (!isOwn || names.includes('..')) return []
    return ['', ...names].map((_, depth) => join(root, unescaped(place), ...names.slice(0, depth)))
  })
}

const unescaped = (path: string): string =>
  path.replace(/\\([0-7]{3})/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 8)))

/** Reads a cgroup's lowest memory limit. Includes `memory.high`, above which programs nearly stall, and v1 limits of ancestors hidden from a container. */
function memoryLimitIn(folder: string): number {
  const limits = [
    ...['memory.max', 'memory.high', 'memory.limit_in_bytes'].map((name) => numberIn(folder, name)),
    fieldOf(readKernelFile(join(folder, 'memory.stat')), 'hierarchical_memory_limit'),
  ]
  return Math.min(...limits.filter((limit) => limit !== undefined))
}

function quotaIn(folder: string): number {
  const both =
    readKernelFile(join(folder, 'cpu.max')) ||
    `${numberIn(folder, 'cpu.cfs_quota_us')} ${numberIn(folder, 'cpu.cfs_period_us')}`
  const [, quota, period] = /^(\d+) (\d+)/.exec(both) ?? []
  return Number(quota) / Number(period) || Number.POSITIVE_INFINITY
}

/** Reads a number from a cgroup file. Returns `undefined` if the file is missing or says `max` or `-1` (no limit). */
function numberIn(folder: string, name: string): number | undefined {
  const text = readKernelFile(join(folder, name)).trim()
  return /^\d+$/.test(text) ? Number(text) : undefined
}

function fieldOf(text: string, name: string): number | undefined {
  const [, value] = new RegExp(`^${name} (\\d+)$`, 'm').exec(text) ?? []
  return value === undefined ? undefined : Number(value)
}
