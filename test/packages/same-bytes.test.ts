import { execFileSync } from 'node:child_process'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, inject, test } from 'vitest'
import { buildRelease, ROOT } from './support/build.ts'

/** Compressing takes a minute of processor time, which a busy machine gives slowly. */
const PATIENT_MS = 1_800_000

test(
  'a build in another folder, by somebody with another umask, gives the same bytes',
  async () => {
    const folder = await mkdtemp(join(tmpdir(), 'populi elsewhere '))
    const before = process.umask(0o077)
    try {
      const copy = join(folder, 'copy')
      execFileSync('cp', ['-a', ROOT, copy])
      await buildRelease(copy, join(folder, 'release'))
      const [first, second] = await Promise.all(
        [inject('release'), join(folder, 'release')].map((place) =>
          readFile(join(place, 'SHA256SUMS'), 'utf8'),
        ),
      )
      expect(second).toBe(first)
      expect(second?.match(/^[0-9a-f]{64} {2}/gm)).toHaveLength(8)
    } finally {
      process.umask(before)
      await rm(folder, { recursive: true, force: true })
    }
  },
  PATIENT_MS,
)
