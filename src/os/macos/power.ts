import { latestOutput } from './programs.ts'

const pmset = latestOutput('pmset', ['-g', 'batt'])

/** @param text the output of `pmset -g batt`. It also lists an uninterruptible power supply, which makes no laptop. */
export const macPower = (
  text = pmset(),
): { readonly hasBattery: boolean; readonly isOnBattery: boolean } => ({
  hasBattery: text.includes('-InternalBattery'),
  isOnBattery: text.startsWith("Now drawing from 'Battery Power'"),
})
