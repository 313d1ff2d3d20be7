/**
 * Tells whether the GPUs of NVIDIA's kernel module are switched off to save power, as the second GPU of a laptop
 * usually is. Asking the driver would wake them, and asking every few seconds would keep them awake and drain the
 * battery. These files of the kernel can be read without waking a device
 * (`Documentation/ABI/testing/sysfs-devices-power`).
 */

import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { tryOrUndefined } from '../base/index.ts'
import { readKernelText } from './amd-cards.ts'

/** The combined power state of a driver's GPUs. `always-on`: at least one GPU never sleeps, so polling costs no extra power. */
export type GpuPowerState = 'always-on' | 'awake' | 'asleep'

/** @param root prefix for `/proc` and `/sys`, which tests replace. */
export function readNvidiaPowerState(root = '/'): GpuPowerState {
  const states = addresses(root).map((address) => {
    const file = (name: string): string => readKernelText(root, 'sys/bus/pci/devices', address, 'power', name)
    if (file('control') !== 'auto') return 'always-on'
    // `auto` does not prove that the GPU can sleep, because Ubuntu sets it for every NVIDIA GPU. So check for runtime D3 support too.
    const status = file('runtime_status')
    return status === 'suspended' || hasRuntimeD3(root, address) ? status : 'always-on'
  })
  if (states.length === 0 || states.includes('always-on')) return 'always-on'
  return states.every((state) => state === 'suspended') ? 'asleep' : 'awake'
}

const hasRuntimeD3 = (root: string, address: string): boolean =>
  /^Runtime D3 status:\s+Enabled/m.test(readKernelText(root, 'proc/driver/nvidia/gpus', address, 'power'))

function addresses(root: string): readonly string[] {
  return tryOrUndefined(() => readdirSync(join(root, 'proc/driver/nvidia/gpus'))) ?? []
}
