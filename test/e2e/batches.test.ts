import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { TestMesh } from './support/mesh.ts'

let mesh: TestMesh

beforeAll(async () => {
  mesh = await TestMesh.form(['desk', 'attic'])
})

afterAll(() => mesh.end())

it('2 machines: each step of a pipeline with an array finds the files of the step before', async () => {
  const desk = mesh.get('desk')
  const [folder, go] = [join(mesh.folder, 'project'), join(mesh.folder, 'go')]
  await mkdir(folder)
  const submit = async (script: string, ...options: string[]): Promise<string> =>
    (
      await text(
        desk.start(['submit', '--files', '--on', 'attic', ...options, '--', 'sh', '-c', script, go], folder)
          .stdout,
      )
    ).trim()
  const first = await submit('until [ -e "$0" ]; do sleep 0.1; done; echo 10 > base')
  const array = await submit(
    'i=$POPULI_ARRAY_INDEX; echo $(($(cat base) + i)) > part$i',
    '--after',
    first,
    '--array',
    '1-3',
    '--at-once',
    '2',
  )
  const last = await submit('cat part*', '--after', array)
  expect(await desk.cli(['tasks'])).toContain(`waits for task ${array}`)
  await mkdir(go)
  await desk.cli(['wait', last])
  expect(await desk.cli(['logs', last])).toBe('11\n12\n13\n')
})

it('2 machines: a member that waits for a machine has the folder as it was when its turn came', async () => {
  const desk = mesh.get('desk')
  const folder = join(mesh.folder, 'edited')
  await mkdir(folder)
  await writeFile(join(folder, 'word'), 'old')
  await desk.cli(['admin', 'maintenance', 'attic'])
  const words = ['submit', '--files', '--on', 'attic', '--array', '1', '--', 'grep', 'old', 'word']
  const array = (await text(desk.start(words, folder).stdout)).trim()
  await expect.poll(() => desk.cli(['tasks', '--members', array])).toContain('grep[1]')
  await writeFile(join(folder, 'word'), 'newer')
  await desk.cli(['admin', 'maintenance', 'attic', '--off'])
  expect(await desk.cli(['wait', array])).toContain('completed')
})

it('2 machines: retry --failed runs only the failed member again, with the corrected script', async () => {
  const desk = mesh.get('desk')
  const [folder, ran] = [join(mesh.folder, 'corrected'), join(mesh.folder, 'ran')]
  await mkdir(folder)
  await writeFile(join(folder, 'job'), 'test $POPULI_ARRAY_INDEX = 1')
  const words = ['submit', '--files', '--array', '1-2', '--env', `RAN=${ran}`, '--', 'sh', 'job']
  const array = (await text(desk.start(words, folder).stdout)).trim()
  await expect(desk.cli(['wait', array])).rejects.toThrow('ended with 1')
  await writeFile(join(folder, 'job'), 'echo $POPULI_ARRAY_INDEX >> "$RAN"')
  await desk.cli(['wait', (await desk.cli(['retry', '--failed', array])).trim()])
  expect(await readFile(ran, 'utf8')).toBe('2\n')
})
