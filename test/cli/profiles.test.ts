import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { folderForTest } from '../features/schedules/mesh-file/support.ts'
import { cli, type Setup } from './support.ts'

const SHARE = '/home/ada/.local/share'

const folderOf = async (line: string, setup: Setup): Promise<unknown> =>
  JSON.parse((await cli([...line.split(' '), '--json'], setup)).out).dataDir

it.each([
  ['--profile Fleet init', {}, `${SHARE}/populi-profiles/fleet`],
  ['init --profile fleet', { POPULI_DATA_DIR: '/data' }, `${SHARE}/populi-profiles/fleet`],
  ['init', { POPULI_PROFILE: 'lab', XDG_DATA_HOME: '/x' }, '/x/populi-profiles/lab'],
  ['init --data-dir /data', { POPULI_PROFILE: 'lab' }, '/data'],
  ['init --profile default', { POPULI_PROFILE: 'lab' }, `${SHARE}/populi`],
])('`populi %s` with %j uses %s', async (line, env, folder) => {
  expect(await folderOf(line, { env })).toBe(folder)
})

it.each([
  ['init --profile ../x', {}, 'invalid --profile'],
  ['init --profile=', {}, 'invalid --profile'],
  ['--data-dir /a init --profile b', {}, 'either --profile or --data-dir'],
  ['init', { POPULI_PROFILE: 'a', POPULI_DATA_DIR: '/b' }, 'either POPULI_PROFILE or'],
  ['--profile fleet dev', {}, 'beside the file'],
  ['--profile dev nodes --wrong', {}, '`populi nodes --help`'],
])('`populi %s` with %j is refused', async (line, env, text) => {
  expect(await cli(line.split(' '), { env })).toMatchObject({ code: 2, err: expect.stringContaining(text) })
})

it('the profile dev is the nearest one of this account', async () => {
  const project = folderForTest()
  const [cwd, data] = [join(project, 'src'), join(project, '.populi', 'dev')]
  mkdirSync(data, { recursive: true })
  expect(await folderOf('init --profile dev', { cwd })).toBe(data)
  expect(await cli(['nodes', '--profile', 'dev'], { cwd, account: 54_321 })).toMatchObject({ code: 3 })
  expect(await cli(['apply', '--profile', 'dev'], { cwd })).toMatchObject({ code: 2 })
})

it('a change names its mesh on standard error once there are several, and a look does not', async () => {
  const env = { XDG_DATA_HOME: folderForTest() }
  const typed = (line: string) => cli(line.split(' '), { env })
  const alone = await typed('submit -- ls')
  expect(alone.err).not.toContain('profile')
  mkdirSync(join(env.XDG_DATA_HOME, 'populi-profiles', 'lab'), { recursive: true })
  const named = (name: string) => ({
    ...alone,
    err: `populi: using the mesh of the profile ${name}\n${alone.err}`,
  })
  expect(await typed('submit ls --profile lab')).toEqual(named('default'))
  expect(await typed('submit --profile lab ls')).toEqual(named('lab'))
  expect(await typed('nodes --profile lab')).toMatchObject({ err: '' })
  expect((await typed('profiles --profile lab')).out).toMatch(/lab \(chosen\) +running/)
})
