/** Estimates how fast a GPU trains, from facts of its driver (ADR 0125). The number only compares cards: an RTX 4090 has about 320. */

import type { GpuKind } from '../base/index.ts'

interface PeakRates {
  readonly cores: number
  readonly clockMhz: number
  readonly memoryClockMhz: number
  readonly busBits: number
}

interface SizeAndAge {
  readonly kind?: GpuKind | undefined
  readonly memoryMib: number
  readonly computeCapability?: string | undefined
  readonly isSystemMemory?: boolean
}

/** Beyond this, more memory no longer comes with a larger chip. */
const TELLING_GIB_MAX = 32
/** The size of a card that is about as fast as a GPU without memory of its own. */
const INTEGRATED_GIB = { nvidia: 8, amd: 1 } as const
const UNKNOWN_CAPABILITY = 6

/** The geometric mean of TFLOPS and GB/s, because a training is bound by both in turn. */
export function computeGpuSpeed({ cores, clockMhz, memoryClockMhz, busBits }: PeakRates): number {
  const teraflops = (2 * cores * clockMhz) / 1e6
  const gigabytesPerSecond = (2 * memoryClockMhz * busBits) / 8 / 1000
  return Math.sqrt(teraflops * gigabytesPerSecond)
}

/** For a driver or node that does not report the rates. */
export function guessGpuSpeed({
  kind = 'nvidia',
  memoryMib,
  computeCapability,
  isSystemMemory,
}: SizeAndAge): number {
  const gib = isSystemMemory ? INTEGRATED_GIB[kind] : Math.min(memoryMib / 1024, TELLING_GIB_MAX)
  return Math.max(1, gib * (Number(computeCapability) || UNKNOWN_CAPABILITY))
}
