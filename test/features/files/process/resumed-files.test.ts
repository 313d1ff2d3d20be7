import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { restoreRecentCheckpoints } from '../../../../src/features/files/process/copies/resumed-files.ts'
import { walk } from '../../../../src/features/files/process/walk.ts'

test.for<[string, string[], string[], string[], RegExp]>([
  ['is used if it is the only one', [], ['last'], ['last recent'], /no earlier one.*ck.last/],
  ['gives way to its complete version', ['last'], ['last'], ['last complete'], /earlier ones.*ck.last/],
  ['gives way to its predecessor', ['e9'], ['e10'], ['e9 complete'], /earlier ones.*ck.e10/],
  ['gives way with its whole folder', ['s1/a'], ['s2/a', 's2/b.tmp'], ['s1/a complete'], /earlier ones/],
  [
    'is used beside that of another run',
    ['seed1'],
    ['seed2'],
    ['seed1 complete', 'seed2 recent'],
    /no earlier one/,
  ],
])('a checkpoint from just before a reboot %s', async ([, complete, recent, expected, warning]) => {
  const root = mkdtempSync(join(tmpdir(), 'resumed-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const [copy, folder] = [join(root, 'complete'), join(root, 'recent')]
  for (const [kind, paths] of Object.entries({ complete: [...complete, 'config'], recent }))
    for (const path of paths.map((one) => join(root, kind, 'ck', one))) {
      mkdirSync(dirname(path), { recursive: true })
      writeFileSync(path, kind)
    }
  const isOwn = (path: string) => !path.endsWith('seed1')
  cpSync(copy, folder, { recursive: true, force: false, preserveTimestamps: true, filter: isOwn })

  const warnings = await restoreRecentCheckpoints(copy, { folder, entries: walk(folder), deleted: [] }, 'ck')

  const files = walk(`${copy}/ck`).filter(({ kind }) => kind === 'file')
  expect(files.map(({ path }) => `${path} ${readFileSync(`${copy}/ck/${path}`)}`).sort()).toEqual([
    'config complete',
    ...expected,
  ])
  expect(warnings).toEqual([expect.stringMatching(warning)])
  expect(warnings.join()).not.toContain('config')
})
