import { execFile, spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { CodedError } from '../../src/base/index.ts'
import { FakeControl } from '../node/control/fake-control.ts'
import { cli } from './support.ts'

const control = new FakeControl()
const [nodes, tasks] = [await control.nodes(), control.tasks()]
const HOSTILE = '$(touch ran)`touch ran`\n(touch ran)'
control.nodes = async () => [...nodes, ...nodes.map((node) => ({ ...node, nodeId: `a${HOSTILE}` as never }))]
control.tasks = () => tasks.map((task, at) => ({ ...task, taskId: `${at + 4}1` as never, name: HOSTILE }))
control.schedules = async () => ({ schedules: [{ name: 'photos' }] }) as never

type Setup = Parameters<typeof cli>[1]
const answer = async (line: string, setup: Setup = { control }): Promise<string> =>
  (await cli(['__complete', '--', line], setup)).out
const values = async (line: string, setup?: Setup): Promise<string> =>
  (await answer(line, setup))
    .replace(/\t.*|^words\n/g, '')
    .trim()
    .replaceAll('\n', ' ')

test.each([
  ['populi sta', 'status'],
  ['populi _', ''],
  ['A=b populi --profile run help admin q', 'quarantine'],
  ['populi run --min-cu', '--min-cuda'],
  ['populi up --peer-po', '--peer-port'],
  ['populi up --lend ', 'true false'],
  ['populi up --lend --deta', '--detach'],
  ['populi run --fallback ', 'wait local none'],
  ['populi tasks --state=ru', 'running'],
  ['populi lend ', 'on off'],
  ['populi completion ', 'bash zsh fish'],
  ['populi run --name "a b" --on ', 'desk attic nas'],
  ['populi shell attic ', ''],
  ['populi wait 41 ', '51 41'],
  ['populi cancel ', '41'],
  ['populi schedule pause ', 'photos'],
  ['populi schedule add ', ''],
  ['populi backup ', 'files'],
  ['populi run python3 --o', 'files'],
  ['populi run -- ', 'files'],
])('%j completes to %j', async (line, expected) => expect(await values(line)).toBe(expected))

test.each([
  ['populi --data-dir "/a b" logs ', '/a b'],
  ['populi logs --data-dir=$HOME/x ', '/home/ada/x'],
  ['populi logs --data-dir ~/a\\ b ', '/home/ada/a b'],
  ['populi logs --profile lab ', '/home/ada/.local/share/populi-profiles/lab'],
])('%j asks the node of %s, and is silent when none runs', async (line, expected) => {
  const asked: string[] = []
  const connect = (dataDir: string): never => {
    asked.push(dataDir)
    throw new CodedError('node.not_running', { path: dataDir })
  }
  expect(await cli(['__complete', '--', line], { deps: { connect } })).toStrictEqual({
    code: 0,
    out: 'words\n',
    err: '',
  })
  expect(asked).toEqual([expected])
})

test('a node that never answers completes nothing', async () => {
  const stuck = new FakeControl()
  stuck.nodes = () => new Promise(() => undefined)
  expect(await values('populi shell ', { control: stuck })).toBe('')
})

/** What is typed before the Tab key, and the line afterwards. */
const TYPED = [
  ['populi subm', 'populi submit'],
  ['populi run --on a', 'populi run --on attic'],
  ['populi run --on=a', 'populi run --on=attic'],
  ['populi run --env A=b:c --fallback l', 'populi run --env A=b:c --fallback local'],
  ['populi logs 4', 'populi logs 41'],
  ['populi schedule show ', 'populi schedule show photos'],
  ['populi restore sav', 'populi restore saved.bin'],
  ['populi restore --passphrase-file=sav', 'populi restore --passphrase-file=saved.bin'],
  ['populi restore my\\ f', 'populi restore my file'],
  ['populi restore ~/sav', 'populi restore ~/saved.bin'],
  ['populi status sav', 'populi status sav'],
] as const

/** Types each line, Tab, and keys that make the line print itself, into a shell on a terminal of zsh's `zpty`. */
const ON_TERMINAL = `zmodload zsh/zpty
zpty shell $1
zpty -w shell "$2; echo RE''ADY"
zpty -r shell seen '*READY*'
for line in "\${@:3}"; do
  zpty -w shell "$line"$'\\t\\C-a'"echo GO''T "$'\\C-e'" EN''D"
  zpty -r shell seen '*GOT*END*'
  print -r -- "\${\${seen##*GOT }%% END*}"
done
zpty -d shell`

const has = (shell: string): boolean => spawnSync(shell, ['--version']).status === 0

describe('in real shells', () => {
  let folder = ''
  const run = async (shell: string, ...args: readonly string[]): Promise<string[]> => {
    const env = { HOME: folder, PATH: `${folder}:${process.env['PATH']}`, TERM: 'dumb' }
    const { stdout } = await promisify(execFile)(shell, args, { cwd: folder, env })
    expect(existsSync(join(folder, 'ran'))).toBe(false)
    return stdout.trimEnd().split('\n')
  }

  // The shells call a script that replays the answers of the program, which saves a start of Node.js for each key.
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'populi-completion-'))
    const cases = await Promise.all(
      TYPED.map(async ([line]) => `'${line}') cat <<'EOT'\n${await answer(line)}EOT\n;;`),
    )
    await writeFile(join(folder, 'populi'), `#!/bin/sh\ncase $3 in\n${cases.join('\n')}\nesac\n`, {
      mode: 0o755,
    })
    for (const name of ['saved.bin', 'my file']) await writeFile(join(folder, name), '')
    for (const [shell, name] of Object.entries({ bash: 'for.bash', zsh: '_populi', fish: 'for.fish' }))
      await writeFile(join(folder, name), (await cli(['completion', shell])).out)
  })
  afterAll(() => rm(folder, { recursive: true, force: true }))

  test.skipIf(!has('zsh')).each([
    ['bash --norc', 'source for.bash'],
    ['zsh -f', 'bindkey -e; autoload compinit; compinit -u -D; source ./_populi'],
    ['zsh -f', 'bindkey -e; fpath=(~ $fpath); autoload compinit; compinit -u -D'],
  ])('%s after `%s` (needs zsh)', async (shell, setup) => {
    const lines = await run('zsh', '-fc', ON_TERMINAL, 'zsh', shell, setup, ...TYPED.map(([line]) => line))
    expect(lines).toEqual(TYPED.map(([, line]) => line.replace('~', folder)))
  })

  test.skipIf(!has('fish'))('fish (needs fish)', async () => {
    const script =
      'source for.fish; for line in $argv; echo (complete -C $line | string split -f1 \\t) .; end'
    const words = await run('fish', '--no-config', '-c', script, ...TYPED.map(([line]) => line))
    expect(words).toEqual(
      TYPED.map(([line, after]) => (line === after ? '.' : `${after.split(/(?<!my) /).at(-1)} .`)),
    )
  })
})
