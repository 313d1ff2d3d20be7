import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it, vi } from 'vitest'
import { MiB } from '../../../../src/base/index.ts'
import {
  fetchFileIfMissing,
  findMissingWeightsFile,
  measureWeightsMib,
} from '../../../../src/features/models/node/started/model-files.ts'
import { ServerRun } from '../../../../src/features/models/node/started/run.ts'

const home = mkdtempSync(join(tmpdir(), 'populi-weights-'))
afterAll(() => rmSync(home, { recursive: true }))
for (const name of ['a.gguf', 'mm proj.GGUF', 'b-00001-of-00003.gguf', 'server.py'])
  writeFileSync(join(home, name), Buffer.alloc(MiB))

it.each([
  [['llama-server', '-m', 'a.gguf', '--mmproj', join(home, 'mm proj.GGUF')], 2],
  [['llama-server', '--model=a.gguf'], 1],
  [['llama-server', '-m', 'b-00001-of-00003.gguf'], 3],
  [['llama-server', '-hf', 'some/model', '-hff', 'c.gguf', '--mmproj', 'a.gguf'], Number.POSITIVE_INFINITY],
  [['python', 'server.py', 'some/model'], Number.POSITIVE_INFINITY],
])('the weights of %j have %d MiB', async (command, mib) => {
  expect(await measureWeightsMib(command, home)).toBe(mib)
})

it.each([
  [['/opt/llama-server', '-m', 'tyop.gguf'], true],
  [['whisper-server', '--model', join(home, 'tyop.gguf')], true],
  [['llama-server', '-m', 'a.gguf'], false],
  [['llama-server', '-m', 'tyop.gguf', '-mu', 'https://example.org/b.gguf'], false],
  [['docker', 'run', 'llama-server', '-m', 'tyop.gguf'], false],
])('%j lacks its file: %s', async (command, lacks) => {
  expect(await findMissingWeightsFile(command, home)).toBe(lacks ? join(home, 'tyop.gguf') : undefined)
})

it('servers that name one folder share its fetch, and one that is stopped does not wait for it', async () => {
  const path = join(home, 'folder')
  mkdirSync(path)
  const arrived = Promise.withResolvers<void>()
  const copy = vi.fn(async ({ to }) => {
    await arrived.promise
    mkdirSync(join(to.path, 'folder', 'part'), { recursive: true })
  })
  const context = {
    self: 'desk',
    starts: { copy },
    scheduler: { now: () => 0 },
    awakeDuring: (work: unknown) => work,
  }
  const start = (name: string) => {
    const run = new ServerRun(context as never, name, () => undefined)
    return { run, fetched: fetchFileIfMissing(run, { node: 'nas', path }) }
  }
  const first = start('first')
  await expect.poll(() => copy.mock.calls.length).toBe(1)
  const [second, stopped] = [start('second'), start('stopped')]
  await expect.poll(() => [second.run.stage, stopped.run.stage]).toEqual(['fetching', 'fetching'])
  void stopped.run.leave()
  await expect(stopped.fetched).rejects.toThrow('stopped')
  arrived.resolve()
  await Promise.all([first.fetched, second.fetched])
  expect([copy.mock.calls.length, readdirSync(path)]).toEqual([1, ['part']])
})
