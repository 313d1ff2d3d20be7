import { execFileSync } from 'node:child_process'
import { chmodSync, mkdirSync, readdirSync, readFileSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it } from 'vitest'
import { createProcessIo } from '../../../../src/cli/io.ts'
import { findAbsolutePathInText } from '../../../../src/features/schedules/cli/absolute-paths.ts'
import {
  expandNamedPathsForShell,
  readMeshFile,
} from '../../../../src/features/schedules/cli/mesh-file/read-mesh-file.ts'
import { allTaskOptions } from '../../../../src/node/task-options/index.ts'
import { cli } from '../../../cli/support.ts'
import { folderForTest, meshFile } from './support.ts'

const PAGE = readFileSync(new URL('../../../../docs/guides/mesh-file.md', import.meta.url), 'utf8')
const EXAMPLE = /```toml\n(.*?)```/s.exec(PAGE)?.[1] ?? ''
const FROM_WINDOWS = `\uFEFF${EXAMPLE.replaceAll('\n', '\r\n')}`
const JOB = 'zone = "UTC"\n[schedules.job]\ncron = "@daily"\n'
const WHOLE = `${JOB}command = "true"\n`

it.each([
  ['UTF-8', EXAMPLE],
  ['UTF-8 from Windows', FROM_WINDOWS],
  ['UTF-16', Buffer.from(FROM_WINDOWS, 'utf16le')],
])('the example of the manual is read in %s', (_, content) => {
  const { schedules, devPaths } = readMeshFile(
    { io: createProcessIo(), taskOptions: allTaskOptions([]) },
    meshFile(content),
  )
  expect(schedules.map(({ settings }) => settings)).toMatchObject([
    {
      argv: ['sh', '-c', 'restic backup "$POPULI_PATH_PHOTOS"'],
      zone: 'Europe/Berlin',
      timeoutMs: 7_200_000,
    },
    { argv: ['report', '--short'], on: 'attic', env: { LANGUAGE: 'de' } },
  ])
  expect([...devPaths]).toEqual([['photos', 'samples']])
})

it.each([
  ['5: unknown key timout: did you mean timeout?', `${WHOLE}timout = "1h"`],
  ['8: invalid gpus "many"', `${JOB}command = """\ngpus = 1\n"""\n# gpus = 2\n"gpus" = "many"`],
  ['6: invalid cron "nightly"', `${WHOLE}[schedules."b.c"]\ncron = "nightly"`],
  ['3: invalid cron', '[schedules]\n\n"büro" = { cron = "61 * * * *" }'],
  ['1: invalid zone "Berlin"', 'zone = "Berlin"'],
  ['2: zone is missing', WHOLE.replace('zone', '#')],
  ['2: command is missing', JOB],
  ['4: invalid command', `${JOB}command = ["uv", "--python", 3.10]`],
  ['4: /home/ada/x is an absolute path', `${JOB}command = "cat /home/ada/x"`],
  ['7: the value of B is an absolute path', `${WHOLE}[schedules.job.env]\nA = 1\nB = "/hush"`],
  ['5: invalid cwd "@photos"', `${WHOLE}cwd = "@photos"`],
  ['5: invalid cwd "src"', `${WHOLE}cwd = "src"\nabsolute-paths = true`],
  ['5: invalid path "/srv"', `${WHOLE}path = "/srv"`],
  ['5: expected TOML', `${WHOLE}env.TOKEN = hush`],
  ['5: there is another schedule named Job', `${WHOLE}[schedules.Job]`],
  ['1: invalid name "my job"', '[schedules."my job"]'],
  ['1: invalid schedules: expected a table', '[[schedules]]\nname = "job"'],
  ['5: [paths] belongs in the populi.toml', `${WHOLE}[paths]`],
])('both commands refuse a file with "mesh.toml:%s", and make nothing', async (error, text) => {
  const cwd = dirname(meshFile(text))
  for (const command of ['apply', 'dev']) {
    const { code, err } = await cli([command], { cwd })
    expect([code, err]).toEqual([2, expect.stringContaining(`mesh.toml:${error}`)])
    expect(err).not.toContain('hush')
  }
  expect(readdirSync(cwd)).toEqual(['mesh.toml'])
})

it('a schedule can allow absolute paths', () => {
  const path = meshFile(`${WHOLE}cwd = "/srv"\nabsolute-paths = true`)
  expect(
    readMeshFile({ io: createProcessIo(), taskOptions: allTaskOptions([]) }, path).schedules[0]?.settings.cwd,
  ).toBe('/srv')
})

it.each([
  ['x --to="/mnt/a"', '/mnt/a'],
  ['x >/development', '/development'],
  ['/usr/bin/x "$HOME"/a @b/c https://example.org/a host:/srv 4 / 2 2>/dev/null', undefined],
])('the absolute path in %s is %s', (text, path) => expect(findAbsolutePathInText(text)).toBe(path))

it('a shell gets a path as one word, and keeps quoted and other names', () => {
  const line = expandNamedPathsForShell(`# Ada's\nprintf '%s|' @a-b/x k=@a-b ' @a-b ' " @a-b " me@a-b @c`, [
    'a-b',
  ])
  const env = { POPULI_PATH_A_B: '/x $(y) *' }
  expect(execFileSync('/bin/sh', ['-c', line], { env }).toString()).toBe(
    '/x $(y) */x|k=/x $(y) *| @a-b | @a-b |me@a-b|@c|',
  )
})

it.each(['folder', 'link'])('dev refuses data that came with the repository as a %s', async (kind) => {
  const cwd = dirname(meshFile(WHOLE))
  const data = join(cwd, '.populi', 'dev')
  if (kind === 'link') symlinkSync(folderForTest(), dirname(data))
  mkdirSync(data, { recursive: true })
  chmodSync(data, kind === 'link' ? 0o700 : 0o755)
  expect(await cli(['dev'], { cwd })).toMatchObject({
    code: 4,
    err: expect.stringContaining('not the private'),
  })
  expect(readdirSync(data)).toEqual([])
})
