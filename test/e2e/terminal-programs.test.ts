/**
 * Programs that use a terminal look and behave on another machine as they do here: the same keys go to a window of this machine and to one
 * through `populi run -t`, and both screens become equal. Programs that are not installed are left out.
 */
import { execFile } from 'node:child_process'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { z } from 'zod'
import { OWN_LOGIN, TestMesh } from './support/mesh.ts'
import { IN_ORDER, isInstalled, TestWindow } from './support/window.ts'

const run = promisify(execFile)
const LINES = Array.from({ length: 200 }, (_, at) => `line ${at + 1}`).join('\n')

/** The shell of the window is back. */
const PROMPT = /^home>$/m

interface Step {
  /** Keys as tmux names them, or text. */
  readonly press: readonly string[]
  /** On the screen when the program has handled the keys. */
  readonly until: RegExp
}

const step = (press: string | readonly string[], until: RegExp): Step => ({
  press: typeof press === 'string' ? [press] : press,
  until,
})

/** Program, its command line, what it shows first, and the steps. The last step ends it. */
const SESSIONS: readonly (readonly [
  program: string,
  command: string,
  first: RegExp,
  steps: readonly Step[],
])[] = [
  [
    'vim',
    'vim -u NONE -N -n text',
    /^line 1$/m,
    [
      step(['G', 'o', 'über $HOME', 'Escape'], /^über \$HOME$/m),
      step([':split', 'Enter'], /text \[\+\][\s\S]*text \[\+\]/),
      step(['gg', '/line 150', 'Enter'], /^line 150$/m),
      step([':qa!', 'Enter'], PROMPT),
    ],
  ],
  [
    'less',
    'less text',
    /^line 1$/m,
    [step('G', /\(END\)/), step(['g', '/line 77$', 'Enter'], /^line 77$/m), step('q', PROMPT)],
  ],
  [
    'python3',
    'env PYTHONSTARTUP= python3 -q',
    /^>>>$/m,
    [
      step(['for x in range(3): print(x * 7)', 'Enter', 'Enter'], /^14$/m),
      step(['input("name? ")', 'Enter'], /^name\?/m),
      step(['Ada', 'Enter'], /^'Ada'$/m),
      step(['import time; print("waits"); time.sleep(1000)', 'Enter'], /^waits$/m),
      step('C-c', /^KeyboardInterrupt$/m),
      step('C-d', PROMPT),
    ],
  ],
  ['git', 'git log --stat', /^ {4}commit 40$/m, [step('G', /^ {4}commit 1$/m), step('q', PROMPT)]],
  [
    'bash',
    'env PS1="$ " bash --norc --noprofile -i',
    /^\$$/m,
    [
      step(['echo on; cat', 'Enter'], /^on$/m),
      step(['one', 'Enter'], /^one\none$/m),
      step('C-z', /Stopped +cat$/m),
      step(['jobs', 'Enter'], /Stopped +cat\n\$ jobs\n\[1\]\+ +Stopped +cat$/m),
      step(['fg', 'Enter'], /^\$ fg\ncat$/m),
      step(['two', 'Enter'], /^two$/m),
      step('C-c', /^\^C\n\$$/m),
      step(['exit 3', 'Enter'], PROMPT),
    ],
  ],
  [
    'tmux',
    'env -u TMUX tmux -S "$SOCKET" -f /dev/null new-session "PS1=inner bash --norc --noprofile"',
    /^\[0\]/m,
    [
      step(['seq 3; echo done', 'Enter'], /^done$/m),
      step(['C-b', '%'], /│/),
      step(['exit', 'Enter'], /^[^│]*$/),
      step(['exit', 'Enter'], PROMPT),
    ],
  ],
]

let mesh: TestMesh

beforeAll(async () => {
  mesh = await TestMesh.form(['desk', 'attic'], OWN_LOGIN)
})

afterAll(() => mesh?.end())

/** A folder with a text and a history. */
async function workFolder(name: string): Promise<string> {
  const folder = join(mesh.folder, name)
  await mkdir(folder)
  await writeFile(join(folder, 'text'), `${LINES}\n`)
  const commits = `git init -q . && for i in $(seq 40); do echo $i > number; git add number; git commit -q -m "commit $i"; done`
  const who = ['author', 'committer'].flatMap((one) => {
    const variable = `GIT_${one.toUpperCase()}`
    return [
      [`${variable}_NAME`, 'Ada'],
      [`${variable}_EMAIL`, 'ada@home'],
      [`${variable}_DATE`, '2026-01-01T00:00Z'],
    ]
  })
  await run('sh', ['-c', commits], { cwd: folder, env: { ...process.env, ...Object.fromEntries(who) } })
  return folder
}

describe.skipIf(!isInstalled('tmux'))('2 machines: the screen is the same here and there', () => {
  let folder: string
  let here: TestWindow
  let there: TestWindow
  let opened = 0

  beforeAll(async () => {
    folder = await workFolder('work')
  })

  beforeEach(async () => {
    opened += 1
    const desk = mesh.get('desk').dataDir
    here = await TestWindow.open(mesh.folder, `here-${opened}`, desk)
    there = await TestWindow.open(mesh.folder, `there-${opened}`, desk)
    for (const window of [here, there]) await window.enter(`cd ${folder}`)
  })

  afterEach(async () => {
    await here.end()
    await there.end()
  })

  test.for(SESSIONS)('%s', async ([program, command, first, steps], { skip }) => {
    skip(!isInstalled(program))
    const line = command.replace('$SOCKET', `$0-${program}`)
    await here.enter(`clear; sh -c '${quoted(line)}' here`)
    await there.enter(`clear; $POPULI run -t --on attic --cwd "$PWD" -- sh -c '${quoted(line)}' there`)
    await both(first)
    for (const { press, until } of steps) {
      for (const window of [here, there]) await window.press(...press)
      await both(until)
    }
    for (const window of [here, there]) await window.enter('echo "ended $?"')
    await both(/^ended \d+$/m)
    expect(await there.modes()).toEqual(IN_ORDER)
  })

  test.skipIf(!isInstalled('less'))('text through a pipe, and keys from the window', async () => {
    await here.enter('clear; seq 200 | less')
    await there.enter('clear; seq 200 | $POPULI run -t --on attic -- less')
    await both(/^1$/m)
    for (const { press, until } of [step('G', /\(END\)/), step('g', /^1$/m), step('q', PROMPT)]) {
      for (const window of [here, there]) await window.press(...press)
      await both(until)
    }
    expect(await there.modes()).toEqual(IN_ORDER)
  })

  test('a window that changes its size', async () => {
    const program = 'vim -u NONE -N -n text'
    await here.enter(`clear; ${program}`)
    await there.enter(`clear; $POPULI run -t --on attic --cwd "$PWD" -- ${program}`)
    await both(/^line 29$/m)
    for (const window of [here, there]) await window.resize(70, 20)
    await both(/line 19$/)
    for (const window of [here, there]) await window.press(':qa', 'Enter')
    await both(PROMPT)
  })

  const openShells = async () =>
    (await mesh.get('desk').json(z.array(z.looseObject({ taskId: z.string() })), ['attach'])).map(
      ({ taskId }) => taskId,
    )
  const SHELL = '$POPULI run -t --on attic -- env PS1="$ " bash --norc --noprofile'

  test('a closed window ends an idle shell, and leaves one with tmux for attach', async () => {
    await here.enter(`clear; ${SHELL}`)
    await here.shows(/^\$$/m)
    await here.enter('echo $((6 * 7))')
    await here.shows(/^42\n\$$/m)
    await here.end()
    await expect.poll(openShells).toEqual([])
    await there.enter(`clear; ${SHELL}`)
    await there.shows(/^\$$/m)
    await there.enter(`TMUX= tmux -S ${folder}/inner -f /dev/null new 'echo training; cat'`)
    await there.shows(/^training$/m)
    await there.end()
    here = await TestWindow.open(mesh.folder, 'again', mesh.get('desk').dataDir)
    await here.enter(`$POPULI attach ${await openShells()}`)
    await here.shows(/^training$/m)
    await here.enter('still there')
    await here.shows(/^still there\nstill there$/m)
    await here.press('Enter', '~', '.')
    await expect.poll(openShells).toEqual([])
  })

  test('attach does not let the terminal answer the old questions of vim', async () => {
    await there.enter(`clear; ${SHELL}`)
    await there.shows(/^\$$/m)
    await there.enter(
      `TERM=xterm vim -u NONE -N -n ${folder}/text; printf '\\033[6n'; read -rsd R; echo left$?`,
    )
    await there.shows(/^line 29$/m)
    await there.press(':q', 'Enter')
    await there.shows(/^left0$/m)
    await there.press('Enter', '~', 'd')
    await there.shows(PROMPT)
    await there.enter(`clear; $POPULI attach ${await openShells()}`)
    await there.shows(/^left0$/m)
    await there.enter('echo clean$?')
    await there.shows(/^\$ echo clean\$\?\nclean0$/m)
    await there.enter('exit')
    await expect.poll(openShells).toEqual([])
  })

  test('what is typed reaches a command without -t, but not one in a script or in the background', async () => {
    const ask = `$POPULI run --on attic -- sh -c 'echo name?; read a; echo "got <$a>"'`
    await writeFile(join(folder, 'ask'), `${ask}\necho end\n`)
    await there.enter(`clear; ${ask}`)
    await there.shows(/^name\?$/m)
    await there.enter('Ada')
    await there.shows(/^got <Ada>\nhome>$/m)
    for (const line of ['sh ask', `${ask} & wait`]) {
      await there.enter('clear')
      await there.shows(/^home>$/)
      await there.enter(line)
      await there.shows(/^got <>$[\s\S]*^home>$/m)
    }
  })

  /** Both screens show this, and everything else on them is equal. */
  async function both(until: RegExp): Promise<void> {
    await here.shows(until)
    await there.shows(until)
    const differences = async (): Promise<string> => {
      // The shell here adds an empty line after a program that has handled Ctrl-C.
      const [expected, got] = [await here.screen(), await there.screen()].map((screen) =>
        screen.replaceAll(/\n\n+/g, '\n'),
      )
      return expected === got ? '' : `here:\n${expected}\nthere:\n${got}`
    }
    await expect.poll(differences).toBe('')
  }
})

const quoted = (text: string): string => text.replaceAll("'", `'\\''`)
