import { cacheProgramOutput } from './programs.ts'

const pmset = cacheProgramOutput('pmset', ['-g', 'batt'])

/** @param text the output of `pmset -g batt`. It may also list a UPS, which must not count as a laptop battery. */
export const readMacPowerState = (
  text = pmset(),
): { readonly hasBattery: boolean; readonly isOnBattery: boolean } => ({
  hasBattery: text.includes('-InternalBattery'),
  isOnBattery: text.startsWith("Now drawing from 'Battery Power'"),
})
