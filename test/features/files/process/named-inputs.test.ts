/** The ignored files that are uploaded without `--with`. */
import { globSync, symlinkSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { LIMITS } from '../../../../src/base/index.ts'
import { listNamedPaths } from '../../../../src/features/files/node/folder-snapshots.ts'
import { Household } from './household.ts'
import { write } from './support.ts'

const folderOf = (path: string, inside = '') => ({ path, inside, also: [], deletes: false })

async function upload(mesh: Household, line: string, options = {}) {
  const named = listNamedPaths(line.split(' '), folderOf(mesh.folder))
  let files: string[] = []
  const { sent } = await mesh.run(
    'attic',
    (cwd) => {
      files = globSync(['**/*.*', '**/.env'], { cwd }).sort()
    },
    { named, ...options },
  )
  return { files, named: sent.named, notices: sent.warningCodes }
}

test.each([
  ['./a.bin -input data/train.txt', ['a.bin', 'data/train.txt']],
  ['python --data=data', ['data/test.txt', 'data/train.txt']],
  ['python set.dir=./half/', ['half/b.bin']],
  ['python . .env app data/private.txt .venv/a.py link', []],
  ['sh -c a.bin', []],
])('`%s` gets the ignored files %j', async (line, expected) => {
  const mesh = new Household()
  const names =
    'a.bin half/b.bin data/train.txt data/test.txt data/private.txt .env app/.env .venv/pyvenv.cfg .venv/a.py'
  write(mesh.folder, Object.fromEntries(names.split(' ').map((name) => [name, 'x'])))
  write(mesh.folder, { '.gitignore': '*.bin\ndata\n.env\n.venv\nlink\n', '.populiignore': 'private.txt\n' })
  symlinkSync(mesh.root, join(mesh.folder, 'link'))
  const { files, named = [], notices } = await upload(mesh, line)
  expect([files, notices]).toEqual([expected, expected[0] && ['files.named_inputs']])
  expect((await upload(mesh, line)).notices).toBeUndefined()
  // A task that follows edits has only this list.
  expect((await upload(mesh, 'true', { alsoIfThere: named })).files).toEqual(expected)
})

test('ignored files that were not asked for are private, also while an earlier task may rewrite one', async () => {
  const mesh = new Household()
  write(mesh.folder, { '.gitignore': '*.json\nout\n', 'key.json': 'x', 'requirements.txt': 'numpy' })
  const run = async (options = {}, files = {}) =>
    (await mesh.run('attic', (cwd) => write(cwd, files), options)).sent.privatePaths
  expect(await run({}, { 'out/model': 'x' })).toBeUndefined()
  expect(await run({ named: ['out'] })).toBeUndefined()
  expect(await run({ named: ['key.json'] })).toEqual(['key.json'])
  expect(await run()).toBeUndefined()
  expect(await run({ named: ['key.json'] }, { 'key.json': 'renewed' })).toEqual(['key.json'])
  expect(await run()).toEqual(['key.json'])
  expect(await run({ named: ['key.json'], also: ['key.json'] })).toBeUndefined()
})

test('a token is found in an included requirements file and in the metadata of a script, and `diff` shows neither', async () => {
  const mesh = new Household()
  const index = 'https://me:hunter2@corp/simple'
  const script = `# /// script\n# [[tool.uv.index]]\n# url = "${index}"\n# ///\n`
  const files = {
    'requirements.txt': '-r deps/a.txt',
    'deps/a.txt': '-c gpu.txt',
    'deps/gpu.txt': `-i ${index}\n`,
  }
  write(mesh.folder, { ...files, 'train.py': script, 'test.py': `URL = "${index}"` })
  const submission = { request: '{}', members: 0 }
  const { task, privatePaths } = await mesh.submit({ named: ['train.py', 'test.py'], submission })
  expect(privatePaths).toEqual(['train.py', 'deps/gpu.txt'])
  write(mesh.folder, { 'deps/gpu.txt': `-i ${index}\nsix\n`, 'train.py': `${script}print()\n` })
  const compared = await mesh.call('desk', 'compareInputs', { one: task, secretFiles: [] })
  expect(compared.files.map(({ because }) => because)).toEqual(['secret', 'secret'])
})

test.each([{ named: ['conf'] }, { also: ['conf'] }])(
  '`diff` shows the settings of ignored files, but no keys: %o',
  async (options) => {
    const mesh = new Household()
    const version = (n: number) => ({
      'conf/beside.yaml': `wandb:\n  api_key: "garden"\nlr: ${n}\n`,
      'conf/line.json': `{"lr": ${n}, "password": "garden"}`,
      'conf/plain.yaml': `seed: ${n}\r\npin_memory: true,\r\ntokenizer: gpt2\r\nmax_tokens: 512\r\n`,
      'conf/secrets.toml': `db = "garden${n}"`,
      'tracked.py': `key = PRNGKey(${n})\n`,
    })
    write(mesh.folder, { '.gitignore': 'conf\n', ...version(1) })
    const { task } = await mesh.submit({ ...options, submission: { request: '{}', members: 0 } })
    write(mesh.folder, version(20))
    const { files } = await mesh.call('desk', 'compareInputs', { one: task, secretFiles: [] })
    expect(Object.fromEntries(files.map(({ path, because }) => [path, because ?? 'shown']))).toEqual({
      'conf/beside.yaml': 'secret',
      'conf/line.json': 'secret',
      'conf/plain.yaml': 'shown',
      'conf/secrets.toml': 'secret',
      'tracked.py': 'shown',
    })
  },
)

test('a named folder that is too large, or that stays on each machine, is not uploaded in part', async () => {
  const mesh = new Household()
  write(mesh.folder, { '.gitignore': 'data\nbuild\n', 'data/a.txt': 'x', 'data/b.bin': '', 'build/a.o': '' })
  truncateSync(join(mesh.folder, 'data/b.bin'), LIMITS.namedInputBytesMax)
  expect(await upload(mesh, 'train data build/a.o', { keep: ['build'] })).toEqual({
    files: [],
    notices: ['files.not_uploaded'],
  })
})

test('a path is read from the working folder', () => {
  expect(listNamedPaths(['x', '../data', '/p/a', '../../b', '.'], folderOf('/p', 'src'))).toEqual([
    'src/x',
    'data',
    'a',
  ])
})

test('lock files and generated modules are uploaded, unless their whole folder is ignored', async () => {
  const mesh = new Household()
  const needed = ['p/_version.py', 'p/de/messages.mo', 'uv.lock']
  write(mesh.folder, Object.fromEntries([...needed, 'out/uv.lock'].map((name) => [name, 'x'])))
  write(mesh.folder, { '.gitignore': 'uv.lock\n*.mo\n_version.py\nout\n' })
  expect((await upload(mesh, 'true')).files).toEqual(needed)
})

test('a build folder that is uploaded only now and then gets no second versions of its files', async () => {
  const mesh = new Household()
  write(mesh.folder, { '.gitignore': 'build\n', 'build/CMakeCache.txt': 'x', 'build/a.o': 'x' })
  for (const also of [['build'], []]) await upload(mesh, 'true', { also })
  expect((await upload(mesh, 'true', { also: ['build'] })).files).toEqual([
    'build/CMakeCache.txt',
    'build/a.o',
  ])
})
