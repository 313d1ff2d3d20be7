/** Made-up load for the pictures: the overview of the other tests, with metrics that vary as real ones do. */
import type { OverviewView, UsageView } from '../../../src/features/overview/spec.ts'
import { OVERVIEW } from '../../node/control/fake-overview.ts'

const training = (minute: number): number => (minute % 13 === 5 ? 35 : 92 + ((minute * 5) % 7))
const overheated = (minute: number): number =>
  minute < 14 || minute > 51 ? 3 : 99 - Math.max(0, minute - 36) * 3 - (minute % 3)

const usage = (
  cores: number,
  cpuPercent: number,
  gib: number,
  freeGib: number,
  freeGb: number,
): UsageView => ({
  cores,
  cpuPercent,
  memory: { bytes: gib * 2 ** 30, freeBytes: freeGib * 2 ** 30 },
  disk: { bytes: 1e12, freeBytes: freeGb * 1e9 },
})
const USAGE: Readonly<Record<string, UsageView>> = {
  desk: usage(16, 38, 64, 22.6, 412),
  attic: usage(8, 2, 32, 29.1, 790),
  laptop: usage(12, 74, 16, 6.2, 35),
}

export const HOUSEHOLD: Partial<OverviewView> = {
  banners: OVERVIEW.banners.slice(0, 1),
  machines: OVERVIEW.machines.map((machine) => ({
    ...machine,
    usage: USAGE[machine.nodeId],
    link:
      machine.link?.path === 'internet'
        ? { ...machine.link, path: 'overlay', downgradedFrom: undefined }
        : machine.link,
    gpus: machine.gpus.map((gpu) => {
      const gpuPercent = Array.from({ length: 60 }, (_, at) => (machine.self ? training : overheated)(at))
      const usedMib = gpuPercent.map((load) => (load > 3 ? gpu.memoryMib * 0.89 : 300))
      const temperatureC = gpuPercent.map((load) => Math.round(50 + load / 4))
      const last = {
        gpuPercent: gpuPercent.at(-1),
        usedMib: usedMib.at(-1) ?? 0,
        temperatureC: temperatureC.at(-1),
      }
      return { ...gpu, hour: { gpuPercent, usedMib, temperatureC }, now: gpu.now && { ...gpu.now, ...last } }
    }),
  })),
}
