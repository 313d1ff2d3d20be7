/**
 * The processes on AMD GPUs. KFD lists the ROCm compute processes of all accounts. Other processes are found by their open files
 * (`Documentation/gpu/drm-usage-stats.rst` of Linux), which only their own account and root can read.
 */

import { readlinkSync } from 'node:fs'
import { join } from 'node:path'
import { tryOrUndefined } from '../base/index.ts'
import { listMatchingEntries, parseKernelFields, readKernelNumber, readKernelText } from './amd-cards.ts'

export const KFD_PROCESSES_PATH = 'sys/class/kfd/kfd/proc'
const NUMBER = /^\d+$/

/**
 * GPU memory in bytes by PID, for processes with memory or a queue on this GPU. KFD lists others too, because ROCm opens every GPU. The
 * kernel removes a process only after its queues have stopped (`kfd_process.c`).
 */
export function readKfdProcessMemory(root: string, gpuId: string): ReadonlyMap<number, number> {
  const processes = new Map<number, number>()
  for (const pid of listMatchingEntries(join(root, KFD_PROCESSES_PATH), NUMBER)) {
    const folder = join(root, KFD_PROCESSES_PATH, pid)
    const bytes = readKernelNumber(folder, `vram_${gpuId}`) ?? 0
    const isHere = (queue: string): boolean => readKernelText(folder, 'queues', queue, 'gpuid') === gpuId
    if (bytes > 0 || listMatchingEntries(join(folder, 'queues'), NUMBER).some(isHere))
      processes.set(Number(pid), bytes)
  }
  return processes
}

interface OpenDevice {
  readonly pid: string
  readonly descriptor: string
  readonly target: string
}

/** Scans all processes for open DRM device files. This takes tens of milliseconds on a desktop. */
export function listOpenDrmDevices(root: string): readonly OpenDevice[] {
  return listMatchingEntries(join(root, 'proc'), NUMBER).flatMap((pid) =>
    listMatchingEntries(join(root, 'proc', pid, 'fd'), NUMBER).flatMap((descriptor) => {
      const target = tryOrUndefined(() => readlinkSync(join(root, 'proc', pid, 'fd', descriptor))) ?? ''
      return /^\/dev\/dri\/(card|renderD)\d+$/.test(target) ? { pid, descriptor, target } : []
    }),
  )
}

export interface DrmClient {
  readonly pid: number
  /** The PCI address of its GPU. */
  readonly address: string
  readonly vramBytes: number
  /** System memory that the GPU uses for the client. */
  readonly gttBytes: number
  readonly hasDrawn: boolean
}

/** A DRM client shared by several processes is attributed to the highest pid, because logind opens it for the compositor. */
export function readDrmClients(root: string): readonly DrmClient[] {
  const clients = new Map<string, DrmClient>()
  for (const { pid, descriptor } of listOpenDrmDevices(root)) {
    const fields = parseKernelFields(readKernelText(root, 'proc', pid, 'fdinfo', descriptor))
    const address = fields.get('drm-pdev')
    if (address === undefined) continue
    const bytesIn = (region: string): number =>
      parseKernelSize(fields.get(`drm-resident-${region}`) ?? fields.get(`drm-memory-${region}`))
    clients.set(`${address} ${fields.get('drm-client-id') ?? pid}`, {
      pid: Number(pid),
      address,
      vramBytes: bytesIn('vram'),
      gttBytes: bytesIn('gtt'),
      hasDrawn: Number.parseInt(fields.get('drm-engine-gfx') ?? '0', 10) > 0,
    })
  }
  return [...clients.values()]
}

const UNITS: Readonly<Record<string, number>> = { KiB: 1024, kB: 1024, MiB: 1024 ** 2 }

/** Converts a size such as `544428 KiB` to bytes. */
export function parseKernelSize(text: string | undefined): number {
  const [, number = '0', unit = ''] = /^(\d{1,15})\s*(\w*)/.exec(text ?? '') ?? []
  return Number(number) * (UNITS[unit] ?? 1)
}
