/** Detects whether this machine is a laptop, is plugged in, and can suspend. */

import { join } from 'node:path'
import { listKernelFolder, readKernelFile } from './kernel-files.ts'

const SUPPLIES = '/sys/class/power_supply'

/** Reads one attribute of a power supply. */
type Supply = (attribute: string) => string

export const hasBattery = (folder: string = SUPPLIES): boolean => suppliesIn(folder).some(isBattery)

/** Whether the machine runs on battery. Checks chargers first, because a battery also discharges while a weak charger is plugged in. */
export function isOnBattery(folder: string = SUPPLIES): boolean {
  const supplies = suppliesIn(folder)
  const batteries = supplies.filter(isBattery)
  const chargers = supplies.filter((supply) => !batteries.includes(supply))
  if (chargers.some((charger) => Number(charger('online')) > 0)) return false
  const isUnplugged = chargers.some((charger) => charger('type') === 'Mains')
  return batteries.some((battery) => isUnplugged || battery('status') === 'Discharging')
}

const isBattery = (supply: Supply): boolean => supply('type') === 'Battery'

/** The machine's own power supplies, excluding those of peripherals such as a mouse or a headset. */
function suppliesIn(folder: string): readonly Supply[] {
  return listKernelFolder(folder)
    .map(
      (name): Supply =>
        (attribute) =>
          readKernelFile(join(folder, name, attribute)).trim(),
    )
    .filter((supply) => supply('scope') !== 'Device')
}

export const canSuspend = (): boolean => readKernelFile('/sys/power/state').trim() !== ''
