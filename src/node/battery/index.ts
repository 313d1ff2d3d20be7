/** node/battery: tells a laptop from other machines. The command line uses it too, so it loads nothing else of the node. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

const SUPPLIES = '/sys/class/power_supply'

/** Whether this machine runs on a battery when it is carried around. That of a mouse or a headset does not count. */
export function hasBattery(folder: string = SUPPLIES): boolean {
  const says = (supply: string, file: string, text: string): boolean => {
    try {
      return readFileSync(join(folder, supply, file), 'utf8').trim() === text
    } catch {
      return false
    }
  }
  try {
    return readdirSync(folder).some(
      (supply) => says(supply, 'type', 'Battery') && !says(supply, 'scope', 'Device'),
    )
  } catch {
    return false
  }
}
