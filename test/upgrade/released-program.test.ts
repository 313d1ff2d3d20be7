import { execFileSync } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, it } from 'vitest'
import { unpackProgram } from '../../bootstrap/testbeds/released/released-program.ts'

const ROOT = join(import.meta.dirname, '../..')

it('a clone without the released commit is refused with the command that gets it', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'populi-shallow-'))
  try {
    const clone = join(folder, 'clone')
    const from = pathToFileURL(ROOT).href
    execFileSync('git', ['clone', '--quiet', '--no-checkout', '--depth=1', from, clone])
    const release = { version: '9.9.9', commit: '9'.repeat(40) }
    await expect(unpackProgram(release, folder, clone)).rejects.toThrow(
      /lacks commit 9+, the released version 9\.9\.9\. To get it, type: git fetch --unshallow$/,
    )
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
})
