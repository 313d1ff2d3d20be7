/** Turns the kernel's files about AMD GPUs into a probe result. It runs in the probe process, because reading a hung card can block. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { LIMITS } from '../base/index.ts'
import {
  type AmdCard,
  type AmdSensorReadings,
  parseKernelFields,
  readAmdCards,
  readAmdSensors,
  readKernelNumber,
  readKernelText,
} from './amd-cards.ts'
import {
  type DrmClient,
  KFD_PROCESSES_PATH,
  parseKernelSize,
  readDrmClients,
  readKfdProcessMemory,
} from './amd-processes.ts'
import { buildDeviceWithoutFacts, type DriverSample, type SampledGpu } from './driver-sample.ts'
import type { Fact, MissingFact } from './fact.ts'

const NOT_REPORTED: MissingFact = { missing: 'unsupported', reason: 'amdgpu does not report it' }
/** Reading a sensor keeps a card awake for seconds. So an idle card that may sleep is read only this often. */
const IDLE_SENSORS_EVERY_MS = 30_000

const factOf = <Value>(value: Value | undefined): Fact<Value> =>
  value === undefined ? NOT_REPORTED : { value }
const thousandth = (value: number | undefined): number | undefined => value && Math.round(value / 1000)

export class AmdDriver {
  private readonly root: string
  private readonly now: () => number
  private clients: readonly DrmClient[] = []
  /** `sensors` and `seen` are keyed by PCI address. */
  private readonly sensors = new Map<string, AmdSensorReadings & { readonly readAt: number }>()
  private readonly seen = new Map<string, { readonly device: SampledGpu; readonly at: number }>()

  /** @param root the folder that has `sys`, `proc` and `dev`. */
  constructor(root: string, now: () => number = () => performance.now()) {
    this.root = root
    this.now = now
  }

  /** @param isForProof true when only verifying that processes have exited. KFD's process list is enough, so open files and sensors are skipped. */
  sample(isForProof = false): DriverSample {
    const at = this.now()
    if (!isForProof) this.clients = readDrmClients(this.root)
    const cards = readAmdCards(this.root)
    for (const card of cards) this.seen.set(card.address, { device: this.deviceOf(card, isForProof), at })
    for (const [address, last] of this.seen) if (at - last.at > LIMITS.gpuLostMsMax) this.seen.delete(address)
    const devices = [...this.seen]
      .map(([address, { device }]) =>
        cards.some((card) => card.address === address)
          ? device
          : lost(device, 'the kernel no longer lists it'),
      )
      // Drop a lost card's entry if the same card has reappeared at another PCI address.
      .filter((device) => 'value' in device.processes || !isListedAgain(device, cards))
      .slice(0, LIMITS.gpuDevicesMax)
      .map((device, index) => ({ ...device, index }))
    if (devices.length === 0) return { state: 'absent', reason: 'amdgpu drives no GPU' }
    return {
      state: 'ready',
      driverVersion: NOT_REPORTED,
      nvmlVersion: NOT_REPORTED,
      cudaVersion: NOT_REPORTED,
      devices,
    }
  }

  private deviceOf(card: AmdCard, isForProof: boolean): SampledGpu {
    const { address, uuid, pciId, name, folder, kfd, selector, isIntegrated, files } = card
    const computing =
      kfd === undefined ? new Map<number, number>() : readKfdProcessMemory(this.root, kfd.gpuId)
    const status = folder === undefined ? '' : readKernelText(folder, 'power/runtime_status')
    if (status.startsWith('suspend') || status === 'error') this.sensors.delete(address)
    else if (folder !== undefined && !isForProof) this.readSensors(address, folder, computing.size > 0)
    const { busyPercent, memoryBusyPercent = 0, milliCelsius, microwatts } = this.sensors.get(address) ?? {}
    const computedBytes = [...computing.values()].reduce((sum, bytes) => sum + bytes, 0)
    const device: SampledGpu = {
      ...buildDeviceWithoutFacts(0, NOT_REPORTED),
      uuid: { value: uuid },
      name: { value: name.slice(0, LIMITS.gpuTextCharsMax) },
      pci: { value: { address, id: pciId } },
      memory: memoryOf(this.root, card, computedBytes),
      utilization: factOf(
        busyPercent === undefined ? undefined : { gpuPercent: busyPercent, memoryPercent: memoryBusyPercent },
      ),
      temperatureC: factOf(thousandth(milliCelsius)),
      powerMw: factOf(thousandth(microwatts)),
      ...this.usersOf(card, computing),
      amd: {
        isIntegrated,
        ...(files && { files }),
        ...(kfd && selector !== undefined && { rocm: { architecture: kfd.architecture, selector } }),
      },
    }
    return status === 'error' ? lost(device, 'it did not wake up') : device
  }

  private readSensors(address: string, folder: string, isComputing: boolean): void {
    const last = this.sensors.get(address)
    const maySleep = readKernelText(folder, 'power/control') === 'auto' && !isComputing && !last?.busyPercent
    if (maySleep && last !== undefined && this.now() - last.readAt < IDLE_SENSORS_EVERY_MS) return
    this.sensors.set(address, { ...readAmdSensors(folder), readAt: this.now() })
  }

  private usersOf(
    { address, kfd, isIntegrated }: AmdCard,
    computing: ReadonlyMap<number, number>,
  ): Pick<SampledGpu, 'processes' | 'graphics'> {
    const clients = this.clients.filter((client) => client.address === address)
    const listOf = (pids: readonly number[]): SampledGpu['processes'] => {
      if (pids.length > LIMITS.gpuProcessesMax) return { missing: 'failed', reason: 'too many programs' }
      const value = pids.map((pid) => {
        const opened = clients
          .filter((client) => client.pid === pid)
          .reduce((sum, { vramBytes, gttBytes }) => sum + vramBytes + (isIntegrated ? gttBytes : 0), 0)
        const name = readKernelText(this.root, 'proc', String(pid), 'comm').slice(0, LIMITS.gpuTextCharsMax)
        return { pid, usedBytes: Math.max(opened, computing.get(pid) ?? 0), ...(name !== '' && { name }) }
      })
      return { value }
    }
    // ROCm opens the render node too, so a compute process counts as a graphics client only if it has drawn.
    const drawing = clients.filter(({ pid, hasDrawn }) => hasDrawn || !computing.has(pid))
    const isListed = kfd !== undefined && existsSync(join(this.root, KFD_PROCESSES_PATH))
    return {
      processes: isListed ? listOf([...computing.keys()]) : NOT_REPORTED,
      graphics: listOf([...new Set(drawing.map(({ pid }) => pid))]),
    }
  }
}

function isListedAgain({ uuid, pci }: SampledGpu, cards: readonly AmdCard[]): boolean {
  if (!('value' in uuid && 'value' in pci)) return false
  return cards.some((card) => card.uuid === uuid.value && card.address !== pci.value.address)
}

function lost({ uuid, name, pci, memory, amd }: SampledGpu, reason: string): SampledGpu {
  return {
    ...buildDeviceWithoutFacts(0, { missing: 'lost', reason }),
    uuid,
    name,
    pci,
    memory,
    ...(amd && { amd }),
  }
}

/**
 * An APU has two pools: "VRAM", which the firmware permanently reserves from system memory, and GTT, which is shared with the system.
 * ROCm allocates from only one of them, so they are never summed.
 */
function memoryOf(
  root: string,
  { folder, kfd, isIntegrated }: AmdCard,
  computedBytes: number,
): SampledGpu['memory'] {
  const bytes = (name: string): number | undefined =>
    folder === undefined ? undefined : readKernelNumber(folder, `mem_info_${name}`)
  const vram = bytes('vram_total') ?? 0
  const pool = isIntegrated
    ? (kfd?.poolBytes ?? Math.max(vram, bytes('gtt_total') ?? 0))
    : vram || (kfd?.poolBytes ?? 0)
  if (pool === 0) return NOT_REPORTED
  if (!isIntegrated || Math.abs(pool - vram) < vram / 16)
    return { value: { totalBytes: pool, usedBytes: bytes('vram_used') ?? computedBytes } }
  const machine = parseKernelFields(readKernelText(root, 'proc/meminfo'))
  const totalBytes = Math.min(pool, parseKernelSize(machine.get('MemTotal')) || pool)
  // `gtt_used` can miss ROCm's allocations, so use the total of the compute processes if that is larger.
  const unused = Math.max(0, totalBytes - Math.max(bytes('gtt_used') ?? 0, computedBytes))
  const freeBytes = machine.has('MemAvailable')
    ? Math.min(unused, parseKernelSize(machine.get('MemAvailable')))
    : unused
  return { value: { totalBytes, usedBytes: totalBytes - freeBytes, isSystems: true } }
}
