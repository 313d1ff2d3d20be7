import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { manualPages } from '../../../bootstrap/release/manual.ts'

const hasGroff = spawnSync('groff', ['--version']).status === 0
const pages = await manualPages('1.2.3', new Date(0))

test.skipIf(!hasGroff)('groff formats every page without a warning (needs groff)', () => {
  const printed = new Map<string, string>()
  for (const [name, input] of pages) {
    const { stdout, stderr } = spawnSync('groff', ['-man', '-ww', '-Tutf8', '-P-cbou'], {
      input,
      encoding: 'utf8',
    })
    expect({ name, stderr }).toStrictEqual({ name, stderr: '' })
    printed.set(name, stdout)
  }
  expect(printed.get('populi.1')).toContain('populi-run(1)')
  expect(printed.get('populi-up.1')).toContain('--peer-port <value>')
  expect(printed.get('populi-schedule.1')).toContain("$ populi schedule add photos --cron '30 2 * * *'")
})
