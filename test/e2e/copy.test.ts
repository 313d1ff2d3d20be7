import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { chmod, mkdir, mkdtemp, readdir, readFile, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { z } from 'zod'
import type { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { MiB } from '../../src/base/index.ts'
import { TestMesh } from './support/mesh.ts'

const notice = z.looseObject({ type: z.string() })

let homes: string
let mesh: TestMesh
let desk: DemoNode

beforeAll(async () => {
  homes = await mkdtemp(join(tmpdir(), 'populi-homes-'))
  for (const name of ['desk', 'attic']) await mkdir(join(homes, name))
  mesh = await TestMesh.form(['desk', 'attic'], (name) => ({ HOME: join(homes, name) }))
  desk = mesh.get('desk')
})

afterAll(async () => {
  await mesh?.end()
  await rm(homes, { recursive: true, force: true })
})

const at = (path: string): string => join(homes, path)

async function write(path: string, content: string | Uint8Array): Promise<void> {
  await mkdir(dirname(at(path)), { recursive: true })
  await writeFile(at(path), content)
}

/** Runs `populi cp` on the desk. */
async function cp(...args: readonly string[]): Promise<{ code: number; err: string }> {
  const child = desk.start(['cp', ...args])
  child.stdin.end()
  const [err, [code]] = await Promise.all([text(child.stderr), once(child, 'close')])
  return { code, err }
}

it('2 nodes: a file comes from the home folder of the other machine, and its next version replaces it', async () => {
  const model = randomBytes(3 * MiB)
  await write('attic/models/llama.gguf', model)
  const first = await cp('attic:models/llama.gguf', at('desk'))
  expect(first).toMatchObject({
    code: 0,
    err: expect.stringMatching(/^populi: 1 file \(3\.1 MB\) came from attic in/),
  })
  expect(await readFile(at('desk/llama.gguf'))).toEqual(model)
  model[MiB] = (model[MiB] ?? 0) + 1
  await write('attic/models/llama.gguf', model)
  expect((await cp('attic:~/models/llama.gguf', at('desk'))).code).toBe(0)
  expect(await readFile(at('desk/llama.gguf'))).toEqual(model)
})

it('2 nodes: a source that ends with a dot copies what is in the folder, and a plain dot says that it does not', async () => {
  await write('desk/src/f', 'new')
  await write('desk/outside', 'linked')
  await symlink(at('desk/outside'), at('desk/src/link'))
  await write('attic/dst/f', 'older')
  const sent = await cp(`${at('desk/src')}/.`, 'attic:dst')
  expect(sent.err).toMatch(/^populi: 2 files/)
  await mkdir(at('desk/back'))
  await cp('attic:dst/.', at('desk/back'))
  expect((await readdir(at('desk/back'))).sort()).toEqual(['f', 'link'])
  expect(await readFile(at('desk/back/f'), 'utf8')).toBe('new')

  await mkdir(at('attic/dst/inner'))
  expect((await cp('attic:dst/inner/..', at('desk/back'))).err).toContain(
    `the folder itself was copied, to ${at('desk/back/dst')}`,
  )
})

it('2 nodes: a folder goes into the home folder of the other machine, and keeps what else is there', async () => {
  await write('desk/data/a.txt', 'a')
  await write('desk/data/bin/run', 'echo')
  await chmod(at('desk/data/bin/run'), 0o755)
  await write('attic/data/other.txt', 'stays')
  expect(await cp(at('desk/data'), 'attic:')).toMatchObject({
    code: 0,
    err: expect.stringMatching(/^populi: 2 files \(5 bytes\) went to attic in/),
  })
  expect(await readFile(at('attic/data/a.txt'), 'utf8')).toBe('a')
  expect((await stat(at('attic/data/bin/run'))).mode & 0o100).toBe(0o100)
  expect(await readFile(at('attic/data/other.txt'), 'utf8')).toBe('stays')
  expect(await readFile(at('desk/data/a.txt'), 'utf8')).toBe('a')
})

it('2 nodes: a file or a machine that does not exist is named', async () => {
  expect(await cp('attic:nothing', '.')).toMatchObject({
    code: 3,
    err: expect.stringContaining('attic has no'),
  })
  expect((await cp('cellar:nothing', '.')).code).toBe(3)
})

it('2 nodes: a copy goes on after the other node was killed and started again', async () => {
  const content = randomBytes(400 * MiB)
  await write('desk/large', content)
  const attic = mesh.get('attic')
  const child = desk.start(['cp', at('desk/large'), 'attic:', '--json'])
  child.stdin.end()
  const exited = once(child, 'exit')
  const types: string[] = []
  for await (const line of createInterface({ input: child.stdout })) {
    const { type } = notice.parse(JSON.parse(line))
    if (type === 'progress' && types.length === 0) await attic.end('SIGKILL').then(() => attic.up())
    if (type !== types.at(-1)) types.push(type)
  }
  expect(await exited).toEqual([0, null])
  expect(types.slice(0, 2)).toEqual(['progress', 'waiting'])
  expect(types.at(-1)).toBe('copied')
  expect((await readFile(at('attic/large'))).equals(content)).toBe(true)
})

/** A task that has made a file in the copy of its folder, and was cancelled. */
async function cancelledTask(): Promise<string> {
  const script = 'echo out > output.txt; echo made; exec sleep 600'
  const child = desk.start(
    ['submit', '--files', '--on', 'attic', '--', 'sh', '-c', script],
    at('desk/project'),
  )
  child.stdin.end()
  const id = (await text(child.stdout)).trim()
  await expect.poll(() => desk.cli(['logs', id])).toBe('made\n')
  await desk.cli(['cancel', id])
  return id
}

it('2 nodes: the files of a cancelled task wait until they are brought home or deleted', async () => {
  await write('desk/project/input.txt', 'in')
  const wanted = await cancelledTask()
  expect(await desk.cli(['files', '--on', 'attic'])).toMatch(
    new RegExp(`folder project of desk .*until space is needed\\nresults of task ${wanted} `),
  )
  expect(await desk.cli(['files', wanted, '--get'])).toBe('1 file (4 bytes) downloaded: output.txt\n')
  expect(await readFile(at('desk/project/output.txt'), 'utf8')).toBe('out\n')

  const unwanted = await cancelledTask()
  await desk.cli(['files', unwanted, '--delete'])
  expect(await desk.cli(['files', '--on', 'attic', '--delete'])).toMatch(
    /^attic has deleted 1 folder, and freed .*\nattic keeps no files of tasks\.\nThere is space/,
  )
})
