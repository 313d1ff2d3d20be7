import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import type { Entry } from '../../../../src/features/files/core/index.ts'
import { requireDistinctNames } from '../../../../src/features/files/process/transfer/disk-features.ts'

test('two names are refused exactly when the disk takes them for one', () => {
  const folder = mkdtempSync(join(tmpdir(), 'populi-names-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const pairs = [
    ['readme', 'README'],
    ['é', 'e\u0301'],
  ]
  for (const names of pairs) {
    const entries = names.map((path): Entry => ({ kind: 'folder', path }))
    const refusal = () => requireDistinctNames(folder, entries)
    for (const name of names) writeFileSync(join(folder, name), '')
    const isOne = readdirSync(folder).length === 1
    for (const name of names) rmSync(join(folder, name), { force: true })
    if (isOne) expect(refusal).toThrow(`${names[0]} and ${names[1]} are one name on the disk`)
    else expect(refusal).not.toThrow()
    expect(readdirSync(folder)).toEqual([])
  }
})
