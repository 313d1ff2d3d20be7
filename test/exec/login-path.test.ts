/** The `PATH` of commands, from real shells with the profiles of a temporary home folder. */
import { execFileSync } from 'node:child_process'
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest'
import { silentLogger } from '../../src/base/index.ts'
import { addPopuliToPath } from '../../src/cli/own-command.ts'
import { LoginShellPathCache } from '../../src/exec/index.ts'
import { isAlive, readProcess } from '../../src/os/index.ts'

const NEVER_MS = 1e9

let home: string
beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'populi-login-'))
})
afterEach(() => rmSync(home, { recursive: true, force: true }))

function loginPath(
  profile: string,
  more: { SHELL?: string; timeoutMs?: number; waitMs?: number } = {},
): LoginShellPathCache {
  const { SHELL = '/bin/bash', ...limits } = more
  writeFileSync(join(home, '.profile'), `${profile}\n`)
  const env = { HOME: home, SHELL, PATH: '/first:/usr/bin:/bin' }
  const path = new LoginShellPathCache({
    env,
    logger: silentLogger,
    timeoutMs: NEVER_MS,
    waitMs: NEVER_MS,
    ...limits,
  })
  onTestFinished(() => path.stop())
  return path
}

const foldersOf = (path: LoginShellPathCache): readonly string[] => path.current.split(':')

test('the folders of a chatty, interactive profile go before those of the system but not before the node’s own, and relative ones are left out', async () => {
  const path = loginPath(
    'printf "Hello"; echo oops >&2; read answer; case $- in *i*) PATH=/conda/bin:.:$PATH; esac',
  )
  await path.refresh('sh')
  expect(path.current).toMatch(/^\/first:\/conda\/bin:(.*:)?\/usr\/bin:/)
  expect(foldersOf(path)).not.toContain('.')
  expect(foldersOf(path)).toContain(join(home, '.local/bin'))
})

test('the shell runs again only after a profile has changed, a program is missing, or a command has found none', async () => {
  const path = loginPath('test -d ~/go && PATH=$PATH:~/go; test -d ~/deno && PATH=$PATH:~/deno')
  await path.refresh('sh')
  expect(path.refresh('sh')).toBeUndefined()
  appendFileSync(join(home, '.profile'), 'PATH=$PATH:/cargo\n')
  await path.refresh('sh')
  expect(foldersOf(path)).toContain('/cargo')
  mkdirSync(join(home, 'go'))
  await path.refresh('a-new-tool')
  expect(foldersOf(path)).toContain(join(home, 'go'))
  mkdirSync(join(home, 'deno'))
  path.markStale()
  await path.refresh('sh')
  expect(foldersOf(path)).toContain(join(home, 'deno'))
})

test.for(['exec true', 'yes'])(
  'a profile that runs `%s` for people is read without that part',
  async (trap) => {
    const path = loginPath(`PATH=$PATH:/tools; case $- in *i*) ${trap}; esac`)
    await path.refresh('sh')
    expect(foldersOf(path)).toContain('/tools')
  },
)

test('a profile that hangs holds up no program that is found, and ends with the node', async () => {
  const path = loginPath('echo $$ >~/pid; sleep infinity', { waitMs: 1 })
  await path.refresh('sh')
  expect(path.refresh('sh')).toBeUndefined()
  const pid = (): number => Number(readFileSync(join(home, 'pid'), 'utf8'))
  await expect.poll(pid).toBeGreaterThan(0)
  const shell = readProcess(pid())
  path.stop()
  await expect.poll(() => shell && isAlive(shell)).toBe(false)
})

test('a profile that is interrupted can release its lock, as `pyenv rehash` must', async () => {
  const path = loginPath(`bash -c 'trap "rm ~/lock" EXIT; : >~/lock; sleep infinity'`, { waitMs: 1 })
  await path.refresh('sh')
  const isLocked = (): boolean => existsSync(join(home, 'lock'))
  await expect.poll(isLocked).toBe(true)
  path.stop()
  await expect.poll(isLocked).toBe(false)
})

test.for([
  ['sleep infinity', '/bin/bash'],
  ['', '/bin/false'],
  ['', '/no/such/shell'],
] as const)(
  'after the profile "%s" of %s has failed, missing programs do not wait again',
  async ([profile, SHELL]) => {
    const path = loginPath(profile, { SHELL, timeoutMs: 1 })
    await path.refresh('no-such-tool')
    expect(path.refresh('no-such-tool')).toBeUndefined()
    expect(path.current).toBe(`/first:/usr/bin:/bin:${home}/.local/bin:${home}/bin`)
  },
)

test('commands find `populi` although the node was not started through PATH', () => {
  const env = { PATH: home }
  addPopuliToPath(join(home, 'data'), env)()
  expect(execFileSync('/bin/sh', ['-c', 'populi --version'], { env, encoding: 'utf8' })).toMatch(/^\d+\.\d+/)
})
