import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { homedir, tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { encode } from '../../../../src/base/codec.ts'
import {
  COPY_PATH_RESOLVER,
  requireMatchingSourceName,
} from '../../../../src/features/files/node/copy-paths.ts'
import { SERVE_FILE_TREE } from '../../../../src/features/files/node/messages.ts'

const { findSource, placeOfCopy } = COPY_PATH_RESOLVER
const FILE = { name: 'notes', isFolder: false }
const FOLDER = { name: 'data', isFolder: true }

let folder: string

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'populi-paths-'))
  await mkdir(join(folder, 'data'))
  await writeFile(join(folder, 'file'), '')
})

afterEach(() => rm(folder, { recursive: true }))

it('a link is followed, and gives the copy its name', async () => {
  await symlink('data', join(folder, 'link'))
  expect(await findSource(join(folder, 'link'), 'attic')).toEqual({
    path: join(folder, 'data'),
    name: 'link',
    isFolder: true,
  })
  await expect(findSource(join(folder, 'nothing'), 'attic')).rejects.toMatchObject({ code: 'files.absent' })
})

it.each(['', '~', '.'])('%j is the home folder', async (typed) => {
  expect(await placeOfCopy(typed, FILE, 'attic')).toBe(join(homedir(), 'notes'))
  if (typed !== '') expect((await findSource(typed, 'attic')).isFolder).toBe(true)
})

it.each([
  ['new', FILE, 'new'],
  ['file', FILE, 'file'],
  ['data', FILE, 'data/notes'],
  ['data/', FILE, 'data/notes'],
  // The same command again renews the copy.
  ['data', FOLDER, 'data'],
  ['data/', FOLDER, 'data/data'],
  ['data/.', FOLDER, 'data/data'],
])('a copy to %s of %j lies at %s', async (typed, source, place) => {
  expect(await placeOfCopy(`${folder}/${typed}`, source, 'attic')).toBe(join(folder, place))
})

it.each(['nothing/', 'nothing/new', 'file/new'])('nothing is copied to %s', async (typed) => {
  await expect(placeOfCopy(`${folder}/${typed}`, FILE, 'attic')).rejects.toMatchObject({
    code: 'files.no_target',
  })
})

it('R23: the source of a copy cannot choose where it lands', () => {
  const served = { id: 'a', port: 1, key: 'k'.repeat(43) }
  const answerWith = (name: string) => SERVE_FILE_TREE.output.decode(encode({ ...served, name }), 'answer')
  expect(answerWith('f').name).toBe('f')
  for (const name of ['../../x', '..', 'a/b', '']) expect(() => answerWith(name)).toThrow('malformed')
  expect(() => requireMatchingSourceName('models/f/', 'f')).not.toThrow()
  for (const typed of ['f', '~'])
    expect(() => requireMatchingSourceName(typed, '.bashrc')).toThrow('is not the name of')
})
