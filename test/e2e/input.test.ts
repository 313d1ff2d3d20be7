/** Standard input of commands on another machine, as shells and pipes use it. */

import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { CLI } from '../../bootstrap/testbeds/demo-node.ts'
import { TestMesh } from './support/mesh.ts'

const run = promisify(execFile)

let mesh: TestMesh

beforeAll(async () => {
  mesh = await TestMesh.form(['desk', 'attic'])
})

afterAll(() => mesh.end())

/** Runs a script in which `there` runs a command on attic. */
async function shell(script: string): Promise<string> {
  const there = 'there() { "$NODE" "$CLI" run -q --on attic -- "$@"; }'
  const env = { ...process.env, NODE: process.execPath, CLI, POPULI_DATA_DIR: mesh.get('desk').dataDir }
  const { stdout } = await run('sh', ['-c', `cd "$0"\n${there}\n${script}`, mesh.folder], { env })
  return stdout
}

test('2 machines: a pipe arrives whole, and its end too', async () => {
  expect((await shell('seq 1000 | there wc -l')).trim()).toBe('1000')
  expect((await shell('head -c 3000000 /dev/zero | there wc -c')).trim()).toBe('3000000')
})

test('2 machines: a loop over a list keeps it, from a file and from a pipe', async () => {
  await writeFile(join(mesh.folder, 'list'), 'one\ntwo\nthree\n')
  const loop = 'while read -r word; do there echo "did $word"; done'
  const done = 'did one\ndid two\ndid three\n'
  expect(await shell(`${loop} < list`)).toBe(done)
  expect(await shell(`cat list | ${loop}`)).toBe(done)
})

test('2 machines: a command that needs only the first line ends the pipe', async () => {
  expect(await shell('yes | there head -1')).toBe('y\n')
})

test('2 machines: input that comes later is waited for', async () => {
  expect(await shell('(echo a; there true; echo b) | there cat')).toBe('a\nb\n')
})

test('2 machines: a folder goes there through tar, byte by byte', async () => {
  const sources = fileURLToPath(new URL('../../src/', import.meta.url))
  const [folder, copy] = [join(mesh.folder, 'folder'), join(mesh.folder, 'copy')]
  const make = `mkdir folder copy && cp -r '${sources}cli' folder && head -c 3000000 /dev/urandom > folder/bytes`
  await shell(`${make} && tar c -C '${folder}' . | there tar x -C '${copy}'`)
  expect(await shell('diff -r folder copy && echo same')).toBe('same\n')
})

test('2 machines: many windows of input come back as output, byte by byte', async () => {
  const script = 'head -c 20000000 /dev/urandom > many && there cat < many | cmp - many && echo same'
  expect(await shell(script)).toBe('same\n')
})
