import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { readNvidiaPowerState } from '../../src/gpu/device-power.ts'

/** Each device as `control runtime_status`, and what the driver says of runtime D3 if it is not enabled. */
function machine(...devices: readonly string[]): string {
  const root = mkdtempSync(join(tmpdir(), 'populi-power-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  for (const [at, device] of devices.entries()) {
    const address = `0000:0${at + 1}:00.0`
    const power = join(root, 'sys/bus/pci/devices', address, 'power')
    mkdirSync(power, { recursive: true })
    mkdirSync(join(root, 'proc/driver/nvidia/gpus', address), { recursive: true })
    const [control = '', status = '', d3 = 'Enabled (fine-grained)'] = device.split(' ')
    writeFileSync(
      join(root, 'proc/driver/nvidia/gpus', address, 'power'),
      `Runtime D3 status:          ${d3}\n`,
    )
    writeFileSync(join(power, 'control'), `${control}\n`)
    writeFileSync(join(power, 'runtime_status'), `${status}\n`)
  }
  return root
}

it.each([
  [[], 'always-on'],
  [['on active'], 'always-on'],
  [['auto active'], 'awake'],
  [['auto active Disabled'], 'always-on'],
  [['auto suspended'], 'asleep'],
  [['auto suspended', 'auto active'], 'awake'],
  [['auto suspended', 'on active'], 'always-on'],
] as const)('devices that are %j: %s', (devices, power) => {
  expect(readNvidiaPowerState(machine(...devices))).toBe(power)
})
