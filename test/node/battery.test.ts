import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { hasBattery } from '../../src/node/battery/index.ts'

test('a laptop has a battery; a desktop with a mouse of its own battery has none', () => {
  const folder = mkdtempSync(join(tmpdir(), 'populi-battery-'))
  const supply = (name: string, files: Readonly<Record<string, string>>): void => {
    mkdirSync(join(folder, name))
    for (const [file, text] of Object.entries(files)) writeFileSync(join(folder, name, file), `${text}\n`)
  }
  try {
    expect(hasBattery(join(folder, 'none'))).toBe(false)
    supply('AC', { type: 'Mains' })
    supply('hidpp_battery_0', { type: 'Battery', scope: 'Device' })
    expect(hasBattery(folder)).toBe(false)
    supply('BAT0', { type: 'Battery' })
    expect(hasBattery(folder)).toBe(true)
  } finally {
    rmSync(folder, { recursive: true })
  }
})
