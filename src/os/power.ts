import * as linux from './linux/power.ts'
import { macPower } from './macos/power.ts'
import { isMacos } from './macos/programs.ts'

/** Whether this machine has a battery of its own, as a laptop does. */
export const hasBattery = (): boolean => (isMacos() ? macPower().hasBattery : linux.hasBattery())

export const isOnBattery = (): boolean => (isMacos() ? macPower().isOnBattery : linux.isOnBattery())
