/** The node works in the folder of a guest from outside the sandbox, where its links lead to the files of the owner. */
import { mkdirSync, readdirSync, renameSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { readArtifactPieces } from '../../../src/features/artifacts/node/piece.ts'
import { wrapWithSetup } from '../../../src/features/files/node/setup.ts'
import { findCopyChanges } from '../../../src/features/files/process/copies/changes.ts'
import { restoreResultsToCopy } from '../../../src/features/files/process/copies/restored-results.ts'
import { ServedTree } from '../../../src/features/files/process/transfer/served-tree.ts'
import { walk } from '../../../src/features/files/process/walk.ts'
import { temporaryFolder, write } from '../files/process/support.ts'

/** A copy with the link `out`, which leads to the owner's folder. */
function scene() {
  const root = temporaryFolder()
  write(root, { 'owner/node/key': 'secret', 'copy/own/key': 'mine' })
  const [copy, owner] = [join(root, 'copy'), join(root, 'owner')]
  symlinkSync(owner, join(copy, 'out'))
  return { root, copy, owner }
}

test('checkpoints are not listed behind a link or above the copy', () => {
  const { copy } = scene()
  const listed = (below: string) => findCopyChanges(copy, { placed: new Map() }, { below }).entries.length
  expect(['own', 'out/node', '../owner'].map(listed)).toEqual([1, 0, 0])
})

test('a file is not sent when its folder has become a link after the listing', async () => {
  const { copy, owner } = scene()
  const tree = new ServedTree({ folder: copy, within: copy, entries: walk(copy) })
  const [entry] = tree.entries.filter((one) => one.kind === 'file')
  renameSync(join(copy, 'own'), join(copy, 'former'))
  symlinkSync(join(owner, 'node'), join(copy, 'own'))
  expect(() => entry && tree.open(entry)).toThrow('own/key')
  await expect(readArtifactPieces(join(copy, 'own/key'), 'own/key', copy)).rejects.toThrow('own/key')
  expect(await readArtifactPieces(join(copy, 'former/key'), 'former/key', copy)).toHaveLength(1)
})

test('results are not put back through a link that a later command has made', () => {
  const { root, copy, owner } = scene()
  write(root, { 'held/out/planted': '' })
  mkdirSync(join(root, 'notes'))
  const folderCopy = {
    folder: copy,
    place: '',
    record: '',
    stateFile: (name: string) => join(root, 'notes', name),
  }
  const files = walk(join(root, 'held')).filter((one) => one.kind === 'file')
  restoreResultsToCopy(folderCopy, join(root, 'held'), files)
  expect(readdirSync(join(root, 'held/out'))).toEqual(['planted'])
  expect(readdirSync(owner)).toEqual(['node'])
})

test('the state of a setup tells nothing about files outside the copy', () => {
  const { copy, owner } = scene()
  const setup = { run: 'true', when: ['out/node/key', '../owner/node/key'] }
  const state = () => wrapWithSetup({ argv: ['true'], env: {} }, copy, setup).env['POPULI_SETUP_STATE']
  const before = state()
  write(owner, { 'node/key': 'another' })
  expect(state()).toBe(before)
})
