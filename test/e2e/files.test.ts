/** The examples of docs/guides/files.md with real nodes. */

import { once } from 'node:events'
import { mkdir, mkdtemp, readdir, readFile, rm, stat, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest'
import type { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { untilIdle } from './support/conditions.ts'
import { TestMesh } from './support/mesh.ts'

let mesh: TestMesh
let desk: DemoNode
let attic: DemoNode
let project: string

beforeAll(async () => {
  mesh = await TestMesh.form(['desk', 'attic'])
  desk = mesh.get('desk')
  attic = mesh.get('attic')
})

beforeEach(async () => {
  project = await mkdtemp(join(mesh.folder, 'project-'))
  await write({
    'train.sh': TRAIN,
    'notes.md': 'first\n',
    '.gitignore': 'data\nruns\n',
    'data/photos': 'photos',
  })
  await write({ '.venv/pyvenv.cfg': 'home = /usr\n', '.venv/bin/python': '#!/bin/sh\n' })
})

afterAll(async () => {
  await mesh.end()
})

const TRAIN = `
mkdir -p runs/7
echo model > runs/7/model.pt
echo "from $(basename "$PWD")" >> notes.md
ls -A
`

async function write(files: Readonly<Record<string, string>>): Promise<void> {
  for (const [path, content] of Object.entries(files)) {
    await mkdir(join(project, path, '..'), { recursive: true })
    await writeFile(join(project, path), content)
  }
}

const read = (path: string): Promise<string> => readFile(join(project, path), 'utf8')

async function populi(...args: readonly string[]) {
  const { out: stdout, err: stderr, code } = await desk.call(args, '', project)
  return { stdout, stderr, code }
}

const until = (id: string, state: string): Promise<void> =>
  expect.poll(async () => (await populi('task', id)).stdout).toMatch(new RegExp(`state +${state}`))

const SLOW = 'sleep 1; echo done > result'

it('2 nodes: a command has the umask of its submitter, and a chmod without any file comes home', async () => {
  const own = process.umask(0o027)
  const child = desk.start(
    ['run', '--files', '--on', 'attic', '--', 'sh', '-c', 'umask; echo s >key'],
    project,
  )
  process.umask(own)
  child.stdin.end()
  const [stdout] = await Promise.all([text(child.stdout), once(child, 'close')])
  await populi('run', '--files', '--on', 'attic', '--', 'chmod', '750', '.')

  expect(stdout).toBe('0027\n')
  expect((await stat(join(project, 'key'))).mode & 0o777).toBe(0o640)
  expect((await stat(project)).mode & 0o777).toBe(0o750)
})

it('2 nodes: a folder goes along, and what the command made and changed comes home', async () => {
  const { stdout, stderr, code } = await populi('run', '--files', '--on', 'attic', '--', 'sh', 'train.sh')
  expect(stderr).toMatch(/^populi: not uploaded: .*--with data.*\npopuli: 2 files \(.* downloaded: .*\n$/)
  expect(code).toBe(0)
  expect(stdout.trim().split('\n')).toEqual(['.gitignore', 'notes.md', 'runs', 'train.sh'])
  expect(await read('runs/7/model.pt')).toBe('model\n')
  expect(await read('notes.md')).toMatch(/^first\nfrom project-/)
  expect(await readdir(project)).not.toContain('.populi')
})

it('2 nodes: what a .gitignore names goes along with --with', async () => {
  const { stdout } = await populi('run', '--with', 'data', '--on', 'attic', '--', 'cat', 'data/photos')
  expect(stdout).toBe('photos')
})

it('2 nodes: a folder for which the other node has no room is refused before anything travels', async () => {
  await write({ 'data/photos': '' })
  // A file without content takes no space here, whatever its size is.
  await truncate(join(project, 'data/photos'), 8 * 2 ** 40)
  const { stderr, code } = await populi('run', '--with', 'data', '--on', 'attic', '--', 'cat', 'notes.md')
  expect(stderr).toMatch(
    /^populi: attic has [\d.]+ .B of free space for files, and this folder needs 8\.8 TB\n {2}hint: `populi files --on attic` shows what can go there\n$/,
  )
  expect(code).toBe(4)
  const anywhere = await populi('run', '--with', 'data', '--', 'cat', 'notes.md')
  expect(anywhere.stderr).toContain('the node has too little free space for the files of the task')
  expect(anywhere.code).toBe(1)
})

it('2 nodes: a program that belongs to this machine is refused before anything travels', async () => {
  const { stderr, code } = await populi(
    'run',
    '--files',
    '--no-environment',
    '--on',
    'attic',
    '--',
    '.venv/bin/python',
    'x.py',
  )
  expect(stderr).toContain('.venv is specific to this machine and is not copied')
  expect(code).toBe(2)
})

it('2 nodes: a file that was changed at both ends is there twice', async () => {
  const slow = 'echo there > notes.md; until [ -e go ]; do sleep 0.1; done; rm go'
  const { stdout } = await populi('submit', '--files', '--on', 'attic', '--', 'sh', '-c', slow)
  const id = stdout.trim()
  await until(id, 'running')
  await write({ 'notes.md': 'here\n' })
  await populi('exec', id, '--', 'touch', 'go')
  const { stdout: end, stderr, code } = await populi('wait', id)
  expect(end).toContain('completed on attic')
  expect(code).toBe(0)
  const [beside = ''] = (await readdir(project)).filter((name) => name.startsWith('notes.from-attic'))
  expect(stderr).toContain(`notes.md was changed here as well, so the result was saved as ${beside}`)
  expect([await read('notes.md'), await read(beside)]).toEqual(['here\n', 'there\n'])
})

it('2 nodes: results wait for this node while it is away', async () => {
  const go = join(mesh.folder, 'go')
  const patient = `until [ -e ${go} ]; do sleep 0.1; done; echo done > result`
  const { stdout } = await populi('submit', '--files', '--on', 'attic', '--', 'sh', '-c', patient)
  await until(stdout.trim(), 'running')
  await desk.end('SIGKILL')
  await writeFile(go, '')
  await untilIdle(attic)
  await desk.up()
  const { code } = await populi('wait', stdout.trim())
  expect(code).toBe(0)
  expect(await read('result')).toBe('done\n')
})

it('2 nodes: files that were on their way when this node was killed arrive all the same', async () => {
  const { stdout } = await populi('submit', '--files', '--on', 'attic', '--', 'sh', '-c', SLOW)
  await desk.end('SIGKILL')
  await desk.up()
  const { code } = await populi('wait', stdout.trim())
  expect(code).toBe(0)
  expect(await read('result')).toBe('done\n')
})

it('2 nodes: the task runs at home in a copy, so that a lost attempt leaves nothing here', async () => {
  const { stdout, code } = await populi('run', '--files', '--on', 'desk', '--', 'pwd')
  expect(code).toBe(0)
  expect(stdout).toContain(join(desk.dataDir, 'files'))
  await rm(project, { recursive: true })
})

it('2 nodes: --delete names what it has deleted and spared, and files --to restores it', async () => {
  await write({ 'old/a': 'precious', 'old/.git/HEAD': 'ref' })
  const { stderr } = await populi('run', '--files', '--delete', '--on', 'attic', '--', 'rm', '-r', 'old')
  const [, id = ''] = /has deleted old\/a; `populi files (\d+) --to/.exec(stderr) ?? []
  expect(stderr).toContain('the command deleted old, but `--delete` spares')

  expect((await populi('files', id, '--to', 'back')).code).toBe(0)
  expect(await read(`back/deleted-by-${id}/old/a`)).toBe('precious')
})
