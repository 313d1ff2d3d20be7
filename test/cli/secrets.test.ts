import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { FakeControl } from '../node/control/fake-control.ts'
import { temporaryFolder } from '../node/control/harness.ts'
import { cli, type Setup } from './support.ts'

async function submitted(words: string, files: Record<string, string | Buffer>, setup: Setup = {}) {
  const [control, cwd] = [new FakeControl(), await temporaryFolder()]
  for (const [name, contents] of Object.entries(files)) await writeFile(join(cwd, name), contents)
  const { err } = await cli(['submit', ...words.split(' '), '--', 'x'], { control, cwd, ...setup })
  return { request: control.submitted[0], cwd, err }
}

const WINDOWS = '\uFEFF# keys\r\nexport A="grün 1" # first\r\n\r\nB=\'2\'\r\n'

test.each([
  ['UTF-8', Buffer.from('A=grün 1\nB=2')],
  ['UTF-8 with a byte order mark', Buffer.from(WINDOWS)],
  ['UTF-16', Buffer.from(WINDOWS, 'utf16le')],
  ['big-endian UTF-16', Buffer.from(WINDOWS, 'utf16le').swap16()],
])('an env file in %s gives the same values', async (_, bytes) => {
  const { request } = await submitted('--env-file .env', { '.env': bytes })
  expect(request).toMatchObject({ env: {}, secretValues: { A: 'grün 1', B: '2' } })
})

test('an env file in Windows-1252 is refused with the number of its line', async () => {
  const { request, err } = await submitted('--env-file .env', {
    '.env': Buffer.from('A=1\nB=grün', 'latin1'),
  })
  expect(request).toBeUndefined()
  expect(err).toContain('line 2')
})

test('an env file without variables gives a warning', async () => {
  expect((await submitted('--env-file .env', { '.env': '' })).err).toContain('.env has no variables')
})

test('typed options win over the project file, and `--env` over `--secret` over an env file', async () => {
  const { request, cwd } = await submitted(
    '--env A=typed --env B --secret C --env-file typed.env',
    {
      'populi.project.toml':
        'secret = ["A", "F"]\nenv-file = "project.env"\n[env]\nD = "project"\nG = "project"\n',
      'project.env': 'E=project\nG=file',
      'typed.env': 'A=file\nB=file\nC=file\nD=file',
    },
    { env: { B: 'shell' } },
  )
  expect(request?.env).toEqual({ A: 'typed', G: 'project' })
  expect(request?.secretValues).toEqual({ B: 'shell', D: 'file', E: 'project' })
  expect(request?.secrets).toEqual({
    B: 'shell',
    C: 'store',
    F: 'store',
    D: join(cwd, 'typed.env'),
    E: join(cwd, 'project.env'),
  })
})

test('an env file is uploaded with its folder only when `--with` names it', async () => {
  const files = { '.env': 'A=1' }
  expect((await submitted('--files --env-file .env', files)).request?.folder?.keep).toEqual(['.env'])
  expect((await submitted('--with .env --env-file .env', files)).request?.folder?.keep).toBeUndefined()
})

test('a retry reads the shell only for a task of this machine, and only where the task had the value from there', async () => {
  const control = new FakeControl()
  const task = { ...control.detail, secrets: { A: 'shell', B: '' } }
  vi.spyOn(control, 'task').mockResolvedValue(task)
  const listed = vi.spyOn(control, 'tasks')
  const retry = vi.spyOn(control, 'retry')
  for (const own of [[], [task]]) {
    listed.mockResolvedValue(own)
    await cli(['retry', task.taskId], { control, env: { A: '1', B: '2' } })
  }
  expect(retry.mock.calls.map(([, { secretValues }]) => secretValues)).toEqual([undefined, { A: '1' }])
})

test.each([
  'run --env hf_hunter2 x',
  'run --env sk-hunter2 x',
  'run --secret A=hunter2 x',
  'secret set A hunter2',
  'secret set A=hunter2',
  'secret remove sk-hunter2',
])('`%s` is refused without repeating what may be a value', async (line) => {
  const { code, out, err } = await cli(line.split(' '))
  expect(code).toBe(2)
  expect(out + err).not.toContain('hunter2')
})

test.each([
  ['\uFEFFtoken\r\n', 'token'],
  ['one\ntwo\n', 'one\ntwo\n'],
  ['\n', undefined],
])('`secret set` stores %j from a pipe as %j', async (piped, value) => {
  const control = new FakeControl()
  await cli(['secret', 'set', 'A'], { control, stdin: [piped] })
  expect(control.storedSecrets.get('A')).toBe(value)
})
