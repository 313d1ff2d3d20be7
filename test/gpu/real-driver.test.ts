/**
 * Reads the real driver of this machine, if there is one, through the same path as the fake one. It prints the result,
 * which docs/reference/tested-with.md uses. On other machines it reports that there is no driver.
 */
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { NvmlDriver } from '../../src/gpu/nvml-driver.ts'

const LIBRARY = 'libnvidia-ml.so.1'
const KERNEL_FOLDER = '/proc/driver/nvidia'

function kernelVersion(): string | undefined {
  try {
    return readFileSync(`${KERNEL_FOLDER}/version`, 'utf8')
  } catch {
    return undefined
  }
}

it('reports each device with its processes, or that there is no driver', () => {
  const driver = new NvmlDriver({ library: LIBRARY, kernelFolder: KERNEL_FOLDER })
  const sample = driver.sample()
  const kernel = kernelVersion()
  if (kernel === undefined) return expect(sample.state).not.toBe('ready')
  if (sample.state !== 'ready') return expect.unreachable(sample.reason)
  const version = 'value' in sample.driverVersion ? sample.driverVersion.value : 'no version'
  expect(kernel).toContain(version)
  expect(sample.devices.length).toBeGreaterThan(0)
  for (const device of sample.devices) {
    expect(device.uuid).toEqual({ value: expect.stringMatching(/^GPU-[0-9a-f-]{36}$/) })
    expect(device.pci).toEqual({
      value: {
        address: expect.stringMatching(/^[0-9A-F]{8}:[0-9A-F]{2}:[0-9A-F]{2}\.0$/),
        id: expect.stringMatching(/^10de:/),
      },
    })
    expect(device.computeCapability).toEqual({ value: expect.stringMatching(/^\d+\.\d$/) })
    expect(device).toMatchObject({ memory: { value: { totalBytes: expect.any(Number) } } })
  }
  const begin = performance.now()
  const again = driver.sample()
  const pollMs = performance.now() - begin
  // A second poll must find the same devices and no new errors.
  expect(again).toMatchObject({ state: 'ready', devices: sample.devices.map(({ uuid }) => ({ uuid })) })
  process.stdout.write(`${JSON.stringify({ pollMs, sample }, undefined, 1)}\n`)
})
