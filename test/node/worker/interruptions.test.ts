import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { expect, it } from 'vitest'
import { createInterruptionExplainer } from '../../../src/node/worker/interruptions.ts'
import { hasStalledForMemory, serviceResultPath } from '../../../src/os/index.ts'
import { temporaryDirectory } from '../../exec/world.ts'

it('a restart is explained by what the node found at its start, and only that restart', () => {
  const dataDir = temporaryDirectory()
  mkdirSync(dirname(serviceResultPath(dataDir)))
  writeFileSync(serviceResultPath(dataDir), 'watchdog\n')
  let hasStalled = true
  const explain = createInterruptionExplainer(dataDir, () => hasStalled)
  hasStalled = false
  expect(explain('worker-restarted')).toMatch(/out of memory, and systemd killed the node/)
  expect(explain('guardian-lost')).toBeUndefined()
  expect(createInterruptionExplainer(dataDir, () => false)('worker-restarted')).toBeUndefined()
})

it('a standstill for memory explains a lost lease, but no cancel', () => {
  const explain = createInterruptionExplainer(temporaryDirectory(), () => true)
  expect(explain('lease-lost')).toContain('out of memory')
  expect(explain('cancelled')).toBeUndefined()
})

it('a standstill counts only if all programs have waited', () => {
  const pressure = (full: string): string =>
    `some avg10=90.00 avg60=80.00 avg300=20.00 total=9\nfull avg10=0.00 avg60=${full} avg300=1.00 total=5\n`
  expect([pressure('41.50'), pressure('2.00'), ''].map((text) => hasStalledForMemory(text))).toEqual([
    true,
    false,
    false,
  ])
})
