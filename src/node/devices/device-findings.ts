/**
 * The findings of a probe that speak against giving a device back after the processes of an execution have ended. A kernel
 * on the device can outlive its process: while the driver still lists a process, it still works for it, whatever the
 * process table says.
 */

import { MiB } from '../../base/index.ts'
import type { Device, DriverSample } from '../../gpu/index.ts'
import type { ProcessIdentity } from '../../os/index.ts'

export type WithholdReason =
  | 'gpu_not_quiet'
  | 'gpu_driver_silent'
  | 'gpu_driver_updated'
  | 'gpu_lost'
  | 'gpu_unreadable'

export interface Finding {
  readonly uuid: string
  readonly reason: WithholdReason
  /** For people: the processes, or the driver's own words. */
  readonly detail: string
}

type ReadySample = Extract<DriverSample, { state: 'ready' }>

/**
 * @param livesAs returns the start time of the process that has this pid now. Pids are reused, and then the driver
 * lists another process.
 */
export function findingsOf(
  { devices }: ReadySample,
  processes: readonly ProcessIdentity[],
  livesAs: (pid: number) => number | undefined,
): readonly Finding[] {
  const ours = new Map(processes.map(({ pid, startTicks }) => [pid, startTicks]))
  return devices.flatMap((device) => findingOf(device, ours, livesAs) ?? [])
}

function findingOf(
  device: Device,
  ours: ReadonlyMap<number, number>,
  livesAs: (pid: number) => number | undefined,
): Finding | undefined {
  const uuid = uuidOf(device)
  const listed = device.processes
  if ('missing' in listed) {
    // A driver that never lists processes can prove nothing. The end of the process group is the only proof then.
    if (listed.missing === 'unsupported') return undefined
    const reason = listed.missing === 'lost' ? 'gpu_lost' : 'gpu_unreadable'
    return { uuid, reason, detail: listed.reason }
  }
  const held = listed.value.filter(({ pid }) => {
    const startTicks = ours.get(pid)
    if (startTicks === undefined) return false
    const lives = livesAs(pid)
    return lives === undefined || lives === startTicks
  })
  if (held.length === 0) return undefined
  const named = held.map(({ pid, usedBytes }) =>
    usedBytes === undefined ? `pid ${pid}` : `pid ${pid} with ${Math.ceil(usedBytes / MiB)} MiB`,
  )
  return { uuid, reason: 'gpu_not_quiet', detail: named.join(', ') }
}

/** A device that has never told its uuid is named by its number. */
export function uuidOf({ uuid, index }: Device): string {
  return 'value' in uuid ? uuid.value : `device ${index}`
}

/** A lost device executes nothing. It is withheld, but the end of the execution is proven without it. */
export const isUnproven = ({ reason }: Finding): boolean => reason !== 'gpu_lost'
