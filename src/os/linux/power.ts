/** Detects whether this machine is a laptop, is plugged in, and can suspend. */

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { readKernelFile } from './kernel-files.ts'

const SUPPLIES = '/sys/class/power_supply'

/** Reads one attribute of a power supply. */
type Supply = (attribute: string) => string | undefined

export const hasBattery = (folder: string = SUPPLIES): boolean => suppliesIn(folder).some(isBattery)

/** Chargers are checked first, because a battery also discharges while a weak charger is plugged in. */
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
  return (unlessMissing(() => readdirSync(folder)) ?? [])
    .map(
      (name): Supply =>
        (attribute) =>
          unlessMissing(() => readFileSync(join(folder, name, attribute), 'utf8').trim()),
    )
    .filter((supply) => supply('scope') !== 'Device')
}

function unlessMissing<Value>(read: () => Value): Value | undefined {
  try {
    return read()
  } catch {
    return undefined
  }
}

export const canSuspend = (): boolean => readKernelFile('/sys/power/state').trim() !== ''
