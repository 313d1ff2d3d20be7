import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { silentLogger } from '../../src/base/index.ts'
import { type ExecutionSpec, GuardianClient, readCommandDefaults } from '../../src/exec/index.ts'
import { run, shell, temporaryDirectory } from './world.ts'

const account = userInfo()
const NOTHING = { env: {}, cwd: undefined }

async function printedBy(
  defaults: ReturnType<typeof readCommandDefaults>,
  script: string | ExecutionSpec['argv'],
  more: Partial<ExecutionSpec> = {},
): Promise<string[]> {
  const client = new GuardianClient({
    directory: temporaryDirectory(),
    logger: silentLogger,
    stopGraceMs: 300,
    commandDefaults: defaults,
  })
  onTestFinished(() => client.stop())
  await client.start()
  const execution = run(client, typeof script === 'string' ? shell(script) : script, more)
  await execution.ended
  return execution.text().split('\n').slice(0, -1)
}

describe('the environment of a command', () => {
  test('has the variables of the account, however the node was started', async () => {
    vi.stubEnv('USER', 'somebody-else')
    vi.stubEnv('HOME', '/somewhere/else')
    const printed = await printedBy(readCommandDefaults(NOTHING), 'env')
    vi.unstubAllEnvs()
    expect(printed).toContain(`HOME=${account.homedir}`)
    expect(printed).toContain(`USER=${account.username}`)
    expect(printed).toContain(`LOGNAME=${account.username}`)
    expect(printed).toContain(`SHELL=${account.shell}`)
    expect(printed).toContain('PYTHONUNBUFFERED=1')
  })

  test("has nothing of the node's terminal, but its agent, its display and what was exported", async () => {
    const kept = ['DISPLAY', 'HF_HOME', 'SSH_AUTH_SOCK', 'TMUX_TMPDIR']
    for (const name of [...kept, 'PWD', 'OLDPWD', 'SHLVL', '_', 'TERM', 'COLUMNS', 'TMUX', 'STY', 'SSH_TTY'])
      vi.stubEnv(name, '/of-the-node')
    const printed = await printedBy(readCommandDefaults(NOTHING), ['env'])
    vi.unstubAllEnvs()
    expect(printed.flatMap((line) => /^(\w+)=\/of-the-node$/.exec(line)?.[1] ?? []).sort()).toEqual(kept)
    expect(printed).toContain(`PWD=${process.cwd()}`)
  })

  test('has its folder in PWD, also without a shell and behind a symbolic link', async () => {
    const link = join(temporaryDirectory(), 'link')
    symlinkSync('/usr/lib', link)
    const print = (cwd: string) => printedBy(readCommandDefaults(NOTHING), ['printenv', 'PWD'], { cwd })
    expect(await Promise.all([`${link}/`, `${link}/..`].map(print))).toEqual([[link], ['/usr']])
  })

  test('a variable of the task beats one of the machine, and that beats the node and the account', async () => {
    vi.stubEnv('FROM_NODE', 'node')
    const env = { FROM_NODE: 'machine', BOTH: 'machine', HOME: '/tmp', POPULI_EXECUTION_ID: 'forged' }
    const printed = await printedBy(readCommandDefaults({ env, cwd: undefined }), 'env', {
      env: { BOTH: 'task', PYTHONUNBUFFERED: '' },
    })
    vi.unstubAllEnvs()
    expect(printed).toEqual(
      expect.arrayContaining(['FROM_NODE=machine', 'BOTH=task', 'HOME=/tmp', 'PYTHONUNBUFFERED=']),
    )
    expect(printed).not.toContain('POPULI_EXECUTION_ID=forged')
  })

  test('finds programs in the PATH of the machine', async () => {
    const folder = temporaryDirectory()
    writeFileSync(join(folder, 'only-here'), '#!/bin/sh\necho found\n', { mode: 0o755 })
    const defaults = readCommandDefaults({ env: { PATH: `${folder}:/usr/bin:/bin` }, cwd: undefined })
    expect(await printedBy(defaults, 'only-here')).toEqual(['found'])
  })

  test('has the language of the node, and otherwise that of the system', () => {
    const folder = temporaryDirectory()
    const [systemd, debian] = [join(folder, 'locale.conf'), join(folder, 'locale')]
    writeFileSync(debian, '# LANG=no\nLC_TIME=C\nLANG="de_DE.UTF-8"\n')
    const languageOf = (node: NodeJS.ProcessEnv): string | undefined =>
      readCommandDefaults(NOTHING, node, [systemd, debian]).env['LANG']
    expect(languageOf({})).toBe('de_DE.UTF-8')
    expect(languageOf({ LANG: '' })).toBe('de_DE.UTF-8')
    // The node's own is inherited.
    expect(languageOf({ LANG: 'fr_FR.UTF-8' })).toBeUndefined()
    writeFileSync(systemd, 'LANG=C.UTF-8\n')
    expect(languageOf({})).toBe('C.UTF-8')
  })
})

describe('a command starts in', () => {
  const startsAtHome = true

  test('the home folder of the account', async () => {
    expect(await printedBy(readCommandDefaults(NOTHING), 'pwd', { startsAtHome })).toEqual([account.homedir])
  })

  test('the folder of its task before any other', async () => {
    const [chosen, asked] = [temporaryDirectory(), temporaryDirectory()]
    const defaults = readCommandDefaults({ env: {}, cwd: chosen })
    expect(await printedBy(defaults, 'pwd', { startsAtHome, cwd: asked })).toEqual([asked])
    expect(await printedBy(defaults, 'pwd', { startsAtHome })).toEqual([chosen])
  })

  test('the folder of the node when it hosts functions, or the account has no home', async () => {
    expect(await printedBy(readCommandDefaults(NOTHING), 'pwd')).toEqual([process.cwd()])
    const homeless = mkdtempSync(join(temporaryDirectory(), 'home-'))
    rmSync(homeless, { recursive: true })
    const defaults = readCommandDefaults({ env: { HOME: homeless }, cwd: undefined })
    expect(await printedBy(defaults, 'pwd', { startsAtHome })).toEqual([process.cwd()])
    const here = readCommandDefaults({ env: {}, cwd: '.' })
    expect(await printedBy(here, 'pwd', { startsAtHome })).toEqual([process.cwd()])
  })
})
