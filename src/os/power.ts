import * as linux from './linux/power.ts'
import { readMacPowerState } from './macos/power.ts'
import { isMacos } from './macos/programs.ts'

/** Whether this machine has a battery of its own, as a laptop does. */
export const hasBattery = (): boolean => (isMacos() ? readMacPowerState().hasBattery : linux.hasBattery())

export const isOnBattery = (): boolean => (isMacos() ? readMacPowerState().isOnBattery : linux.isOnBattery())
