import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { hasBattery, isOnBattery } from '../../src/os/linux/power.ts'

let folder: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'populi-battery-'))
})
afterEach(() => rmSync(folder, { recursive: true }))

function supply(name: string, files: Readonly<Record<string, string>>): void {
  mkdirSync(join(folder, name), { recursive: true })
  for (const [file, text] of Object.entries(files)) writeFileSync(join(folder, name, file), `${text}\n`)
}

test('a laptop has a battery; a desktop with a mouse of its own battery has none', () => {
  expect(hasBattery(join(folder, 'none'))).toBe(false)
  supply('AC', { type: 'Mains' })
  supply('hidpp_battery_0', { type: 'Battery', scope: 'Device', status: 'Discharging' })
  expect([hasBattery(folder), isOnBattery(folder)]).toEqual([false, false])
  supply('BAT0', { type: 'Battery' })
  expect(hasBattery(folder)).toBe(true)
})

test('a laptop is on battery while no charger is online, whatever its mouse says', () => {
  supply('hidpp_battery_0', { type: 'Battery', scope: 'Device', online: '1' })
  supply('BAT0', { type: 'Battery', status: 'Unknown' })
  supply('AC', { type: 'Mains', online: '0' })
  expect(isOnBattery(folder)).toBe(true)
  supply('BAT0', { status: 'Discharging' })
  supply('usb-c', { type: 'USB', online: '1' })
  expect(isOnBattery(folder)).toBe(false)
})

test('where no charger is listed, the battery decides', () => {
  supply('BAT0', { type: 'Battery', status: 'Full' })
  expect(isOnBattery(folder)).toBe(false)
  supply('BAT0', { status: 'Discharging' })
  expect(isOnBattery(folder)).toBe(true)
})
