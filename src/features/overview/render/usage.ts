/** Describes the CPU, memory and disk of a machine. */

import { formatSize, MiB } from '../../../base/index.ts'
import type { MeshMachineView } from '../spec.ts'
import { formatCountWithNoun, formatMibAsGib } from './overview.ts'

export interface ResourceUsageGauge {
  readonly name: 'CPU' | 'RAM' | 'Disk'
  readonly text: string
  /** The part that is in use, from 0 to 1. Absent where the machine does not report it. */
  readonly used?: number
  /** Whether the resource is so nearly exhausted that tasks may fail. */
  readonly isLow?: boolean
}

const LOW_FROM_USED = 0.95

/** Builds a machine's CPU, RAM and disk meters. Without a report, its gossiped cores and free memory are shown. */
export function buildUsageMeters({
  usage,
  cores,
  freeMemoryBytes,
}: MeshMachineView): readonly ResourceUsageGauge[] {
  const meters: ResourceUsageGauge[] = []
  if (!usage) {
    if (cores) meters.push({ name: 'CPU', text: formatCountWithNoun(cores, 'core') })
    if (freeMemoryBytes)
      meters.push({ name: 'RAM', text: `${formatMibAsGib(freeMemoryBytes / MiB)} GiB free` })
    return meters
  }
  const { cpuPercent, memory, disk } = usage
  const memoryText = `${formatMibAsGib((memory.bytes - memory.freeBytes) / MiB)} of ${Math.round(memory.bytes / MiB / 1024)} GiB`
  meters.push(
    {
      name: 'CPU',
      text: `${cpuPercent} % of ${formatCountWithNoun(usage.cores, 'core')}`,
      used: cpuPercent / 100,
    },
    { name: 'RAM', text: memoryText, ...fillOf(memory) },
  )
  if (disk) meters.push({ name: 'Disk', text: `${formatSize(disk.freeBytes)} free`, ...fillOf(disk) })
  return meters
}

function fillOf({
  bytes,
  freeBytes,
}: {
  bytes: number
  freeBytes: number
}): Pick<ResourceUsageGauge, 'used' | 'isLow'> {
  const used = 1 - freeBytes / (bytes || 1)
  return { used, isLow: used >= LOW_FROM_USED }
}
