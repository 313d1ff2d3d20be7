import { truncateSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { Workspaces } from '../../../../src/features/files/process/copies/workspaces.ts'
import { temporaryFolder } from './support.ts'

test('a copy of a folder can be used again after a full disk has left its notes empty', () => {
  const root = temporaryFolder()
  const workspaces = new Workspaces(root)
  const { folder } = workspaces.take('thesis-1', 'thesis', 'first')
  for (const notice of ['name', 'execution']) truncateSync(join(root, 'thesis-1/.populi', notice))
  expect(new Workspaces(root).take('thesis-1', 'thesis', 'second').folder).toBe(folder)
})
