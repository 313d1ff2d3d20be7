import { execFileSync } from 'node:child_process'
import { chmodSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'

const NOBODY = 65_534

test('an ordinary account deletes closed folders, and a file with a second link keeps its mode', () => {
  const folder = mkdtempSync(join(tmpdir(), 'populi-delete-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  chmodSync(folder, 0o777)
  const make =
    'mkdir -p old/a/b; echo >kept; chmod 444 kept; ln kept old/a/b/c; chmod 555 old/a/b old; chmod 0 old/a'
  const script = `import { execSync } from 'node:child_process'
import { deleteTree } from '${import.meta.resolve('../../src/os/delete-tree.ts')}'
if (process.getuid() === 0) process.setuid(${NOBODY})
execSync('${make}')
await deleteTree('old')`
  execFileSync(process.execPath, ['--input-type=module', '-e', script], { cwd: folder })
  expect(readdirSync(folder)).toEqual(['kept'])
  expect(statSync(join(folder, 'kept')).mode & 0o777).toBe(0o444)
})
