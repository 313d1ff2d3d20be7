/**
 * Captures what the probes read on this machine, so that the owner of a GPU can send it in and a test can replay it. Only the files and
 * lines listed here are included. Device ids and program names are replaced with consistent aliases.
 */
import { release } from 'node:os'
import { join } from 'node:path'
import { LIMITS, silentLogger } from '../base/index.ts'
import {
  AMDGPU_IDS_PATHS,
  DRM_SYSFS_PATH,
  findAmdNameRows,
  hasReadWriteAccess,
  KFD_NODES_PATH,
  listMatchingEntries,
  parseKernelFields,
  readKernelText,
} from './amd-cards.ts'
import { KFD_PROCESSES_PATH, listOpenDrmDevices } from './amd-processes.ts'
import { AmdClient, NvidiaClient } from './driver-client.ts'
import type { DriverSample, SampledGpu } from './driver-sample.ts'

export interface GpuCapture {
  readonly format: 1
  /** Such as `linux 6.12.9 x64`. */
  readonly system: string
  readonly nvidia: DriverSample
  readonly amd: DriverSample
  /** `files` and `links` are keyed by their path below the root. A device file that the account may open appears as an empty file. */
  readonly files: Readonly<Record<string, string>>
  readonly links: Readonly<Record<string, string>>
  /** Whether files were omitted because of the limit `gpuCaptureFilesMax`. */
  readonly isCut: boolean
}

/** A pattern for the files to capture: a base folder, followed by one regular expression per path segment. */
type Wanted = readonly string[]

const CARD = [DRM_SYSFS_PATH, 'card\\d+']
const CARD_FILES: readonly Wanted[] = [
  [...CARD, 'lmem_total_bytes'],
  [...CARD, 'device', 'uevent|vendor|device|revision|product_name|unique_id|board_info|mem_info_\\w+'],
  [...CARD, 'device', 'power', 'control|runtime_status'],
  [...CARD, 'device', 'drm', 'renderD\\d+', 'dev'],
  [KFD_NODES_PATH, '\\d+', 'properties|gpu_id'],
  [KFD_NODES_PATH, '\\d+', 'mem_banks', '\\d+', 'properties'],
  [KFD_PROCESSES_PATH, '\\d+', 'vram_\\d+'],
  [KFD_PROCESSES_PATH, '\\d+', 'queues', '\\d+', 'gpuid'],
]
const SENSORS: readonly Wanted[] = [
  [...CARD, 'device', '(gpu|mem)_busy_percent'],
  [...CARD, 'device', 'hwmon', 'hwmon\\d+', 'temp\\d_input|power1_(average|input)'],
]
const DEVICE_FILES: readonly Wanted[] = [
  ['dev', 'kfd'],
  ['dev/dri', 'renderD\\d+'],
]
/** The fdinfo lines to capture. `drm-client-name` is excluded, because a program can put any text in it. */
const CLIENT_LINE = /^drm-(driver|pdev|client-id|(engine|cycles|memory|total|shared|resident)-[\w-]+):/
/** Program names that are not anonymized, because they describe the desktop and reveal nothing personal. */
const PUBLIC_PROGRAMS =
  /^(Xorg|Xwayland|gnome-shell|kwin_wayland|kwin_x11|plasmashell|sway|Hyprland|gamescope|systemd|systemd-logind|nvidia-cuda-mps-server|ollama|llama-server|python[\d.]*)$/

/** Takes an anonymized snapshot of this machine's GPU data. Works without a running node, and never rejects. */
export async function captureGpus(settings: {
  readonly nvmlLibrary: string | undefined
  readonly gpuSystemRoot: string
}): Promise<GpuCapture> {
  const root = settings.gpuSystemRoot
  const nvml = new NvidiaClient({ library: settings.nvmlLibrary, logger: silentLogger })
  const amdgpu = new AmdClient({ root, logger: silentLogger })
  const [nvidia, amd] = await Promise.all([nvml.sample(), amdgpu.sample()])
  nvml.stop()
  amdgpu.stop()
  const aliases = new Aliases()
  // If the AMD probe hung, its sysfs files are skipped, because reading them would hang this process too.
  const { files, links } = amd.state === 'silent' ? { files: [], links: [] } : readTree(root, aliases)
  return {
    format: 1,
    // Only the version number is kept, because the rest of a kernel's release name is chosen by whoever built it.
    system: `${process.platform} ${/^[\d.]*/.exec(release())?.[0]} ${process.arch}`,
    nvidia: aliases.inSample(nvidia, root),
    amd: aliases.inSample(amd, root),
    files: Object.fromEntries(files.slice(0, LIMITS.gpuCaptureFilesMax)),
    links: Object.fromEntries(links.slice(0, LIMITS.gpuCaptureFilesMax)),
    isCut: files.length > LIMITS.gpuCaptureFilesMax,
  }
}

type Entries = readonly (readonly [path: string, text: string])[]

function readTree(root: string, aliases: Aliases): { readonly files: Entries; readonly links: Entries } {
  const find = (wanted: readonly Wanted[]): readonly string[] => wanted.flatMap((one) => pathsOf(root, one))
  const linesOf = (path: string, pattern: RegExp): Entries[number] => {
    const lines = readKernelText(root, path).split('\n')
    return [path, lines.filter((line) => pattern.test(line)).join('\n')]
  }
  const isAsleep = (path: string): boolean =>
    readKernelText(root, path.replace(/(?<=\/device\/).*/, 'power/runtime_status')).startsWith('suspend')
  const cards = find(CARD_FILES).map(
    (path) => [path, aliases.inFile(path, readKernelText(root, path))] as const,
  )
  const pciIds = cards.flatMap(([, text]) => parseKernelFields(text).get('PCI_ID') ?? [])
  const opened = listOpenDrmDevices(root)
  const pids = new Set([
    ...listMatchingEntries(join(root, KFD_PROCESSES_PATH), /^\d+$/),
    ...opened.map(({ pid }) => pid),
  ])
  const files: Entries = [
    ...find(DEVICE_FILES).flatMap((path) =>
      hasReadWriteAccess(join(root, path)) ? [[path, ''] as const] : [],
    ),
    ...AMDGPU_IDS_PATHS.map(
      (path) =>
        [path, pciIds.flatMap((id) => findAmdNameRows(readKernelText(root, path), id)).join('\n')] as const,
    ),
    linesOf('proc/meminfo', /^Mem(Total|Available):/),
    ...find(SENSORS).map((path) => [path, isAsleep(path) ? '' : readKernelText(root, path)] as const),
    // Record that KFD's process folder exists, even if it is empty. The trailing slash marks the entry as a folder.
    ...find([['sys/class/kfd/kfd', 'proc']]).map((path) => [`${path}/`, ''] as const),
    ...cards,
    ...[...pids].map(
      (pid) => [`proc/${pid}/comm`, aliases.ofProgram(readKernelText(root, 'proc', pid, 'comm'))] as const,
    ),
    ...opened.map(({ pid, descriptor }) => linesOf(`proc/${pid}/fdinfo/${descriptor}`, CLIENT_LINE)),
  ]
  return {
    files,
    links: opened.map(({ pid, descriptor, target }) => [`proc/${pid}/fd/${descriptor}`, target]),
  }
}

function pathsOf(root: string, [first = '', ...parts]: Wanted): readonly string[] {
  let paths = [first]
  for (const part of parts)
    paths = paths.flatMap((path) =>
      listMatchingEntries(join(root, path), new RegExp(`^(${part})$`)).map((name) => `${path}/${name}`),
    )
  return paths
}

/** Replaces ids and names with sequential numbers. A hash would let anybody who knows the original recognise it. */
class Aliases {
  private readonly ids = new Map<string, number>()
  private readonly programs = new Map<string, number>()

  ofProgram(name: string): string {
    return name === '' || PUBLIC_PROGRAMS.test(name) ? name : `program-${numberOf(this.programs, name)}`
  }

  inFile(path: string, text: string): string {
    if (path.endsWith('/unique_id')) return text.replace(/^[0-9a-f]+$/, (id) => this.ofId(id))
    return text.replace(/(?<=^(?:unique_id|hive_id) )\d+$/gm, (id) =>
      BigInt(`0x${this.ofId(BigInt(id).toString(16).padStart(16, '0'))}`).toString(),
    )
  }

  inSample(sample: DriverSample, root: string): DriverSample {
    const replace = (key: string, value: unknown): unknown => {
      if (key === 'uuid') return this.ofUuid(value as SampledGpu['uuid'])
      if (typeof value !== 'string') return value
      // A device's `name` is a `Fact` object, so a `name` that is a string belongs to a process.
      if (key === 'name') return this.ofProgram(value)
      if (key === 'path' && value.startsWith(root)) return join('/', value.slice(root.length))
      if (key === 'reason') return value.replace(/\/[^:]*\//g, '…/')
      return key === 'selector' ? value.replace(/(?<=^GPU-).*/, (id) => this.ofId(id)) : value
    }
    return JSON.parse(JSON.stringify(sample, replace)) as DriverSample
  }

  /** Anonymizes a device UUID. A PCI address, which stands in for a missing UUID, is left unchanged. */
  private ofUuid(uuid: SampledGpu['uuid']): SampledGpu['uuid'] {
    if (!('value' in uuid) || uuid.value.includes(':')) return uuid
    const [, prefix = '', id = ''] = /^((?:GPU-|MIG-)*)(.*)/.exec(uuid.value) ?? []
    return { value: prefix + this.ofId(id) }
  }

  /** Returns a hex alias in the same format. An all-zero id means that the device has none, and is not replaced. */
  private ofId(id: string): string {
    if (/^0+$/.test(id)) return id
    const number = numberOf(this.ids, id).toString(16).padStart(4, '0')
    return number + id.slice(number.length).replace(/\w/g, '0')
  }
}

function numberOf(numbers: Map<string, number>, text: string): number {
  const number = numbers.get(text) ?? numbers.size + 1
  numbers.set(text, number)
  return number
}
