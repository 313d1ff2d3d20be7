/** Measures the cores, the memory and the power supply of this machine, for the reservations of its worker. */

import { MiB } from '../../base/index.ts'
import {
  availableMemoryBytes,
  isOnBattery,
  readCpuQuotaTimes,
  readMachineCpuTicks,
  usableCores,
  usableMemoryBytes,
} from '../../os/index.ts'
import type { NodeConfig } from '../config/index.ts'
import type { Scheduler } from '../transport/ports.ts'
import type { MachineResourceMeter } from '../worker/reservations.ts'

/** The CPU sampling interval. It is long so that a brief spike, such as a program starting, does not change the node record. */
const SAMPLE_MS = 10_000

export function createSystemMeter(
  { commandsCores, commandsMemoryMib }: Pick<NodeConfig, 'commandsCores' | 'commandsMemoryMib'>,
  scheduler: Pick<Scheduler, 'now'>,
  executions: Pick<MachineResourceMeter, 'usedMibOf'>,
): MachineResourceMeter {
  const cores = usableCores()
  const memoryMib = Math.floor(usableMemoryBytes() / MiB)
  const total = {
    cores: commandsCores ?? cores,
    memoryMib: Math.min(commandsMemoryMib ?? memoryMib, memoryMib),
  }
  let last = { at: scheduler.now(), ticks: cpuTimes(), busyCores: 0, isOnBattery: isOnBattery() }
  const sample = (): typeof last => {
    const at = scheduler.now()
    if (at - last.at < SAMPLE_MS) return last
    const ticks = cpuTimes()
    const share = (ticks.busy - last.ticks.busy) / Math.max(1, ticks.all - last.ticks.all)
    // Subtract the cores that are not offered to tasks, because the machine's load is assumed to fill those first.
    const busyCores = share * cores - Math.max(0, cores - total.cores)
    last = { at, ticks, busyCores, isOnBattery: isOnBattery() }
    return last
  }
  return {
    total,
    availableMib: () => Math.floor(availableMemoryBytes() / MiB),
    usedMibOf: (execution) => executions.usedMibOf(execution),
    busyCores: () => sample().busyCores,
    isOnBattery: () => sample().isOnBattery,
  }
}

function cpuTimes(): ReturnType<typeof readMachineCpuTicks> {
  const quota = readCpuQuotaTimes()
  return quota === undefined ? readMachineCpuTicks() : { busy: quota.busyMs, all: quota.totalMs }
}
