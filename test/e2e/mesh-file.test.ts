import { execFile } from 'node:child_process'
import { appendFileSync, existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { controlClient } from '../../bootstrap/testbeds/control-client.ts'
import { CLI } from '../../bootstrap/testbeds/demo-node.ts'
import { folderForTest, meshFile } from '../features/schedules/mesh-file/support.ts'
import { TestMesh, typedIn } from './support/mesh.ts'

const FILE = `zone = "UTC"
[schedules.note]
cron = "* * * * * *"
on = "attic"
path = "photos"
command = "echo @photos"
`

let mesh: TestMesh

beforeAll(async () => {
  mesh = await TestMesh.form(['desk', 'attic'])
})

afterAll(() => mesh.end())

it('2 machines: commands and schedules get the path of the machine that has its name', async () => {
  const [desk, attic] = [mesh.get('desk'), mesh.get('attic')]
  const photos = join(folderForTest(), 'my photos')
  mkdirSync(photos)
  appendFileSync(join(attic.dataDir, 'populi.toml'), `\n[paths]\nphotos = "${photos}"\n`)
  expect(await attic.cli(['reload'])).toBe('1 path, 0 rules and 0 channels are in force.\n')
  await expect.poll(() => desk.cli(['nodes'])).toMatch(/attic .* photos/)
  // Without the path, attic would prefer the other machine.
  expect(await attic.cli(['run', '--path', 'photos', '--cwd', '@photos', 'pwd'])).toBe(`${photos}\n`)
  expect(await desk.cli(['run', '--path', 'photos', 'echo', '@photos/a', '@b'])).toBe(`${photos}/a @b\n`)
  const inVariable = ['run', '-q', '--path', 'photos', '--env', 'DATA=@photos', 'printenv', 'DATA']
  expect(await typedIn(mesh.folder, desk, inVariable)).toEqual({ out: `${photos}\n`, err: '', code: 0 })
  await expect(desk.cli(['run', '--on', 'attic', 'ls', '@photos'])).rejects.toThrow(
    '`--path photos` is missing',
  )
  const applied = await desk.call(['apply', '--yes', meshFile(`${FILE}paused = true`)])
  expect(applied).toMatchObject({ code: 0, err: '' })
  expect(await desk.cli(['schedule', 'run', '-f', 'note'])).toBe(`${photos}\n`)
})

it('1 machine: dev runs the same file offline and paused, follows its changes, and gives git no key', async () => {
  const path = meshFile(`${FILE}gpus = 8\n`)
  const cwd = dirname(path)
  const env = {
    ...process.env,
    NODE_COMPILE_CACHE: join(mesh.folder, 'compile-cache'),
    POPULI_DATA_DIR: mesh.get('desk').dataDir,
    POPULI_MESH_ENABLED: 'true',
  }
  const call = async (program: string, ...words: string[]): Promise<string> =>
    (await promisify(execFile)(program, words, { cwd, env })).stdout
  const populi = (line: string): Promise<string> => call(process.execPath, CLI, ...line.split(' '))
  onTestFinished(async () => void (await populi('--profile dev down')))
  await call('git', 'init')
  writeFileSync(join(cwd, '.gitignore'), '!*\n')

  await populi('dev')
  const client = controlClient(join(cwd, '.populi/dev'))
  expect((await client.status()).peerAddresses).toEqual([])
  expect((await client.schedules({ does: 'list' })).schedules).toMatchObject([{ paused: true, runs: [] }])
  expect(existsSync(join(cwd, '.populi/dev/paths/photos'))).toBe(true)
  expect(await call('git', 'ls-files', '--others', '--exclude-standard')).toBe('.gitignore\nmesh.toml\n')

  appendFileSync(path, '[schedules.more]\ncron = "@daily"\npath = "more"\ncommand = "true"\n')
  appendFileSync(path, '[dev.paths]\nphotos = "."\n')
  expect(await populi('dev')).toContain('note is unchanged\n+ more')
  expect(await populi('--profile dev schedule run -f note')).toBe(`${cwd}\n`)
})
