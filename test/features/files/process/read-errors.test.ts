import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { expect, onTestFinished, test, vi } from 'vitest'
import { silentLogger } from '../../../../src/base/index.ts'
import { FilesClient } from '../../../../src/features/files/process/index.ts'
import { ServedTree } from '../../../../src/features/files/process/transfer/served-tree.ts'
import { fileEntry } from '../../../../src/features/files/process/walk.ts'
import { temporaryFolder, write } from './support.ts'

test('a file that iCloud has evicted is named when it is sent', () => {
  const folder = temporaryFolder()
  write(folder, { 'data.csv': 'a' })
  const files = new ServedTree({ folder, entries: [] })
  using file = files.open(fileEntry(fs.statSync(`${folder}/data.csv`), 'data.csv', 0))
  // This is how Node.js reports EDEADLK on macOS.
  const read = vi.spyOn(fs, 'readSync').mockImplementation(() => {
    throw Object.assign(new Error('refused'), { code: 'Unknown system error -11' })
  })
  syncBuiltinESMExports()
  try {
    expect(() => file.read(Buffer.alloc(1), 0)).toThrow(/^cannot read data\.csv on .*only in a cloud/)
  } finally {
    read.mockRestore()
    syncBuiltinESMExports()
  }
})

test('a read error names the machine', async () => {
  const files = new FilesClient({ folder: temporaryFolder(), node: 'laptop', logger: silentLogger })
  onTestFinished(() => files.stop())
  await expect(files.serve({ kind: 'path', path: '/dev/null' })).rejects.toThrow(
    'cannot read /dev/null on laptop: ',
  )
})
