import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { scanFolder } from '../../../../src/features/files/process/scan/scan.ts'

let space: string
let folder: string

beforeEach(() => {
  space = mkdtempSync(join(tmpdir(), 'populi-look-'))
  folder = join(space, 'project')
  mkdirSync(folder)
})
afterEach(() => rmSync(space, { recursive: true }))

function write(files: Readonly<Record<string, string | Buffer>>): void {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(join(folder, path, '..'), { recursive: true })
    writeFileSync(join(folder, path), text)
  }
}

/** The files that are uploaded, without the ignore files themselves. */
const going = (also: readonly string[] = [], at = folder): string[] =>
  scanFolder(at, also).entries.flatMap(({ kind, path }) =>
    kind === 'folder' || path.endsWith('ignore') ? [] : [path],
  )

describe('what belongs to one machine', () => {
  test('stays here, and --with is refused for a virtual environment', () => {
    write({
      '.git/HEAD': '',
      'env/pyvenv.cfg': '',
      'env/bin/python': 'binary',
      'web/node_modules/a/index.js': '',
      '__pycache__/a.pyc': '',
      'notes.from-attic-98.md': '',
      'notes.md': '',
    })
    expect(() => scanFolder(folder, ['env'])).toThrow('env is specific to this machine')
    const { entries, leftOut } = scanFolder(folder, [])
    expect(entries.map(({ path }) => path)).toEqual(['notes.md', 'web'])
    expect(leftOut).toContainEqual({ path: 'env', because: 'machine', bytes: 6 })
  })

  test('is not told by its name alone', () => {
    write({ 'venv/notes.md': '', 'cache/data.bin': '' })
    expect(going()).toEqual(['cache/data.bin', 'venv/notes.md'])
  })
})

describe('.populiignore has the last word over .gitignore', () => {
  test('it brings back a folder, a file in an ignored folder, and what a nested file ignores', () => {
    write({
      '.gitignore': 'data\nruns/\n*.bin\n',
      'data/a.csv': '',
      'runs/7/model.pt': '',
      'runs/8/model.pt': '',
      'sub/.gitignore': 'keep',
      'sub/keep': '',
      'x.bin': '',
      '.populiignore': '!data\n!/runs/7/*.pt\n!keep\nnotes.md\n',
      'notes.md': '',
    })
    expect(going()).toEqual(['data/a.csv', 'runs/7/model.pt', 'sub/keep'])
  })
})

test.each([
  './sub/private.txt',
  './sub/',
  'sub/./private.txt',
  'sub//private.txt',
  '.\\sub\\private.txt',
  '  private.txt\t',
  'private.txt  # mine',
  '"sub/private.txt"',
  'private*\n!./private.md',
])('%j in .populiignore excludes what was meant', (line) => {
  write({ '.populiignore': line, 'sub/private.txt': '', 'private.md': '' })
  expect(going()).toEqual(['private.md'])
})

test('`./` anchors a line of .populiignore, and matches nothing in .gitignore, as for git', () => {
  write({ '.populiignore': './a\n  # b\nc #1', '.gitignore': './b', a: '', b: '', 'c #1': '', 'sub/a': '' })
  expect(going()).toEqual(['b', 'sub/a'])
})

test.each(['../private.txt', '~/project/private.txt', 'FOLDER/sub/private.txt'])(
  '%j in .populiignore is refused with its line',
  (line) => {
    write({ 'sub/.populiignore': `*.log\n${line.replace('FOLDER', folder)}\n` })
    expect(going).toThrow(/^line 2 of .*sub\/.populiignore matches nothing/)
  },
)

describe.each(['.populiignore', '.gitignore', 'sub/.populiignore', '.git/info/exclude'])('%s', (name) => {
  const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le')
  const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1')
  const save = (...parts: Buffer[]): void =>
    write({ [name]: Buffer.concat(parts), 'sub/private/a': '', 'sub/x.key': '', 'sub/open': '' })

  test.each([
    ['UTF-16 LE', [utf16('\ufeffprivate/\r\n*.key\r\n')]],
    ['UTF-16 BE', [utf16('\ufeffprivate/\n*.key').swap16()]],
    ['CR line ends', [latin1('# mine\rprivate/\r*.key\r')]],
    ['line ends that were converted twice', [latin1('private/\r\r\n*.key\r\r\n')]],
    ['two files joined by cat', [Buffer.from('\ufeffprivate/\n\ufeff*.key\n')]],
    ['a comment in Windows-1252', [latin1('# für mich\nprivate/\n*.key\n')]],
    ['UTF-8 to which PowerShell has appended', [latin1('private/\n'), utf16('*.key\r\n')]],
    ['UTF-16 to which bash has appended', [utf16('\ufeffprivate/\r\n'), latin1('*.key\n')]],
  ])('keeps its files here in %s', (_, parts) => {
    save(...parts)
    expect(going()).toEqual(['sub/open'])
  })

  test.each([
    ['a pattern in Windows-1252', [latin1('# für mich\nbüro/\n')], 'line 2'],
    ['an appended pattern that is not ASCII', [latin1('a\n'), utf16('тайна/\r\n')], 'line 2'],
    ['the NULs of a power cut', [Buffer.alloc(20)], 'line 1'],
  ])('refuses the upload with %s', (_, parts, line) => {
    save(...parts)
    expect(going).toThrow(expect.objectContaining({ code: 'input.not_text' }))
    expect(going).toThrow(new RegExp(`${name} is not UTF-8 text: ${line}`))
  })
})

test.each(['Icon\r\r\n', 'Icon[\r]\n'])('the line %j names only the icon file of macOS', (line) => {
  write({ '.gitignore': line, 'Icon\r': '', Icon: '' })
  expect(going()).toEqual(['Icon'])
})

test('a linked .gitignore can only exclude, and a linked .populiignore is refused', () => {
  write({ rules: 'private\n!.gitignore\n!data', private: '', data: '', '.git/info/exclude': 'data' })
  symlinkSync('rules', join(folder, '.gitignore'))
  expect(going()).toEqual(['rules'])
  symlinkSync('rules', join(folder, '.populiignore'))
  expect(going).toThrow('.populiignore is a link')
})

describe('--with', () => {
  test('takes an ignored folder along with all that is in it', () => {
    write({
      '.gitignore': 'data\n*.csv',
      'data/.gitignore': '*',
      'data/a.csv': '',
      'data/x/b.csv': '',
      'c.csv': '',
    })
    expect(going(['data/'])).toEqual(['data/a.csv', 'data/x/b.csv'])
  })

  test('takes only what it names out of an ignored folder', () => {
    write({ '.gitignore': 'data', 'data/a.csv': '', 'data/b.csv': '', 'data/x/c': '' })
    expect(going(['./data/a.csv'])).toEqual(['data/a.csv'])
    expect(going(['.'])).toEqual(['data/a.csv', 'data/b.csv', 'data/x/c'])
  })

  test('takes what a pattern names, as the summary tells it', () => {
    write({
      '.gitignore': 'data/*\n*.log',
      'data/a': '',
      'data/b': '',
      'x/c.log': '',
      'd.log/e': '',
      'sp ace*': '',
    })
    expect(going(['data/*'])).toEqual(['data/a', 'data/b', 'sp ace*'])
    expect(going(['*.log', 'sp ace*'])).toEqual(['d.log/e', 'sp ace*', 'x/c.log'])
  })

  test.each(['dta', '../other', '/etc'])('refuses %s, which is not in the folder', (path) => {
    expect(() => going([path])).toThrow(`${path}, which was named with --with, is not in ${folder}`)
  })
})

test('a folder inside of a repository follows the rules of the folders above it', () => {
  write({
    '.git/info/exclude': '*.tmp',
    '.gitignore': '/sub/data\n*.log',
    '.populiignore': '!a.log',
    'sub/data/a': '',
  })
  write({ 'sub/a.log': '', 'sub/b.log': '', 'sub/c.tmp': '', 'sub/data.txt': '' })
  expect(going([], join(folder, 'sub'))).toEqual(['a.log', 'data.txt'])
})

test('a folder that the repository above it ignores goes along all the same', () => {
  write({
    '.git/HEAD': '',
    '.gitignore': '*\n!.profile',
    'work/a/b': '',
    'work/.gitignore': 'x',
    'work/a/x': '',
  })
  expect(going([], join(folder, 'work/a'))).toEqual(['b'])
})

test.runIf(spawnSync('git', ['--version']).status === 0)(
  'a worktree follows the excluded paths of its repository (needs git)',
  () => {
    const git = (...args: string[]) => execFileSync('git', ['-C', folder, ...args])
    git('init', '--quiet')
    git(
      '-c',
      'user.name=a',
      '-c',
      'user.email=a@example',
      'commit',
      '--quiet',
      '--allow-empty',
      '--message=first',
    )
    git('worktree', 'add', '--quiet', join(space, 'tree'))
    write({ '.git/info/exclude': 'data', '../tree/data': '', '../tree/a': '' })
    expect(going([], join(space, 'tree'))).toEqual(['a'])
  },
)

test('what cannot travel is told: links that lead out, sockets, and names that are no text', async () => {
  write({ 'a/b': '' })
  symlinkSync('/etc/hostname', join(folder, 'out'))
  symlinkSync(join(folder, 'a/b'), join(folder, 'a/inside'))
  writeFileSync(Buffer.concat([Buffer.from(`${folder}/caf`), Buffer.from([0xe9])]), '')
  writeFileSync(join(folder, 'caf\uFFFD'), '')
  const server = createServer().listen(join(folder, 'socket'))
  await new Promise((resolve) => server.once('listening', resolve))
  const { entries, leftOut } = scanFolder(folder, [])
  server.close()
  expect(entries).toMatchObject([
    { path: 'a' },
    { path: 'a/b' },
    { path: 'a/inside', kind: 'link', target: 'b' },
    { path: 'caf\uFFFD' },
  ])
  expect(leftOut.map(({ path, because }) => [path, because]).sort()).toEqual([
    ['caf\uFFFD', 'name'],
    ['out', 'leads_out'],
    ['socket', 'special'],
  ])
})

test('many names with one reason are told as one, with their size', () => {
  write({ '.gitignore': '*.log\n', 'sub/.gitignore': '/x*' })
  for (const name of ['a', 'b', 'c', 'd']) write({ [`${name}.log`]: '12', [`sub/x${name}`]: '345' })
  expect(scanFolder(folder, []).leftOut).toEqual([
    { path: '*.log', because: 'ignored', by: '.gitignore', bytes: 8 },
    { path: 'sub/x*', because: 'ignored', by: 'sub/.gitignore', bytes: 12 },
  ])
})

test('a folder that is missing or no folder is refused with its path', () => {
  write({ a: '' })
  expect(() => scanFolder(join(folder, 'b'), [])).toThrow(
    `${folder}/b cannot be uploaded: there is no such file`,
  )
  expect(() => scanFolder(join(folder, 'a'), [])).toThrow(
    `${folder}/a cannot be uploaded: a part of the path is not a folder`,
  )
})

test('a file that was just written is fresh', () => {
  write({ a: '' })
  expect(scanFolder(folder, []).entries).toMatchObject([{ path: 'a', isFresh: true }])
})

test('an absolute link to a name that begins with two dots stays inside the folder', () => {
  write({ '..data': '' })
  symlinkSync(join(folder, '..data'), join(folder, 'link'))
  expect(scanFolder(folder, []).entries.at(-1)).toMatchObject({ kind: 'link', target: '..data' })
})
