/** Measures the cores, the memory and the power supply of this machine, for the reservations of its worker. */

import { availableParallelism, freemem, totalmem } from 'node:os'
import { MiB } from '../../base/index.ts'
import { cpuTicks, isOnBattery } from '../../os/index.ts'
import type { NodeConfig } from '../config/index.ts'
import type { Scheduler } from '../transport/ports.ts'
import type { MachineMeter } from '../worker/reservations.ts'

/** Long enough that the start of a program does not change the node's record. */
const SAMPLE_MS = 10_000

export function systemMeter(
  { commandsCores, commandsMemoryMib }: Pick<NodeConfig, 'commandsCores' | 'commandsMemoryMib'>,
  scheduler: Pick<Scheduler, 'now'>,
  executions: Pick<MachineMeter, 'usedMibOf'>,
): MachineMeter {
  const cores = availableParallelism()
  // In a container, or in a service with `MemoryMax=`, the limit is below the memory of the machine.
  const isLimited = (process.constrainedMemory() || Number.POSITIVE_INFINITY) < totalmem()
  const memoryMib = Math.floor((isLimited ? process.constrainedMemory() : totalmem()) / MiB)
  const total = {
    cores: commandsCores ?? cores,
    memoryMib: Math.min(commandsMemoryMib ?? memoryMib, memoryMib),
  }
  let last = { at: scheduler.now(), ticks: cpuTicks(), busyCores: 0, isOnBattery: isOnBattery() }
  const sample = (): typeof last => {
    const at = scheduler.now()
    if (at - last.at < SAMPLE_MS) return last
    const ticks = cpuTicks()
    const share = (ticks.busy - last.ticks.busy) / Math.max(1, ticks.all - last.ticks.all)
    // Cores that the owner keeps back are the first that his programs use.
    const busyCores = share * cores - Math.max(0, cores - total.cores)
    last = { at, ticks, busyCores, isOnBattery: isOnBattery() }
    return last
  }
  return {
    total,
    // The limit of a group also counts cached files as used, so only the figure of the machine tells what is available.
    availableMib: () => Math.min(memoryMib, Math.floor(freemem() / MiB)),
    usedMibOf: (execution) => executions.usedMibOf(execution),
    busyCores: () => sample().busyCores,
    isOnBattery: () => sample().isOnBattery,
  }
}
