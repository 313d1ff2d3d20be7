/** Tells a laptop from other machines, whether it is plugged in, and whether it can sleep. */

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { textOf } from './kernel-files.ts'

const SUPPLIES = '/sys/class/power_supply'

/** Reads one attribute of a power supply. */
type Supply = (attribute: string) => string | undefined

/** Whether this machine runs on a battery when it is carried around. */
export const hasBattery = (folder: string = SUPPLIES): boolean => suppliesIn(folder).some(isBattery)

/** Whether it does so now. The chargers are asked first, because a battery also discharges beside a weak one. */
export function isOnBattery(folder: string = SUPPLIES): boolean {
  const supplies = suppliesIn(folder)
  const batteries = supplies.filter(isBattery)
  const chargers = supplies.filter((supply) => !batteries.includes(supply))
  if (chargers.some((charger) => Number(charger('online')) > 0)) return false
  const isUnplugged = chargers.some((charger) => charger('type') === 'Mains')
  return batteries.some((battery) => isUnplugged || battery('status') === 'Discharging')
}

const isBattery = (supply: Supply): boolean => supply('type') === 'Battery'

/** The supplies of the machine itself. That of a mouse or a headset does not count. */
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

export const canSuspend = (): boolean => textOf('/sys/power/state').trim() !== ''
