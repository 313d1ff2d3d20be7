/**
 * Classifies the processes on a GPU by their ancestry, memory and load. Tasks, model servers and GPU power management all use this one
 * rule. A process name matters only if the owner has listed it in `gpu.ignorePrograms`.
 */
import { MiB } from '../../base/index.ts'
import type { ProcessOwner } from '../../exec/index.ts'
import type { DeviceProcess } from '../../gpu/index.ts'
import { type Gpu, listProcessesOnGpu } from './inventory.ts'

/** `server`: a model server that unloads when a task needs the GPU. `desktop`: a small or idle graphics program, which does not block tasks. */
type UserKind = Exclude<ProcessOwner, 'foreign'> | 'server' | 'desktop' | 'ignored' | 'owner'

export interface ClassifiedGpuProcess {
  readonly process: DeviceProcess
  readonly kind: UserKind
  readonly draws: boolean
}

export interface GpuProcessRules {
  readonly ownerOf: (pid: number) => ProcessOwner
  readonly desktopMib: number
  readonly ignoredPrograms: readonly string[]
  readonly isModelServer: (process: DeviceProcess) => boolean
}

export function classifyGpuProcesses(gpu: Gpu, rules: GpuProcessRules): readonly ClassifiedGpuProcess[] {
  const { drawing = [] } = gpu
  return listProcessesOnGpu(gpu).map((process) => ({
    process,
    kind: kindOf(process, gpu, rules),
    draws: drawing.some(({ pid }) => pid === process.pid),
  }))
}

function kindOf(
  process: DeviceProcess,
  { drawing = [], idleDrawing = [] }: Gpu,
  rules: GpuProcessRules,
): UserKind {
  if (process.isProxy) return 'ignored'
  const owner = rules.ownerOf(process.pid)
  if (owner !== 'foreign') return owner
  if (rules.isModelServer(process)) return 'server'
  if (rules.ignoredPrograms.some((name) => name.toLowerCase() === process.name?.toLowerCase()))
    return 'ignored'
  const isDesktop = idleDrawing.includes(process.pid) || isDesktopProcess(process, drawing, rules.desktopMib)
  return isDesktop ? 'desktop' : 'owner'
}

/** Whether the process is a graphics client within `desktopMib`. It may also have a compute context, as compositors and screen recorders do. */
export const isDesktopProcess = (
  process: DeviceProcess,
  drawing: readonly DeviceProcess[],
  desktopMib: number,
): boolean => drawing.some(({ pid }) => pid === process.pid) && !exceedsDesktopMemory(process, desktopMib)

export const exceedsDesktopMemory = ({ usedBytes = 0 }: DeviceProcess, desktopMib: number): boolean =>
  usedBytes > desktopMib * MiB

export const formatGpuProcess = ({ pid, name = '' }: DeviceProcess): string => `${pid} ${name}`.trim()
