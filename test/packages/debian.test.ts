/**
 * A new user installs the packages on a bare Debian, makes a mesh, and removes everything. An ordinary account uses `sudo` on another machine.
 */

import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest'
import { NIGHTLY } from '../nightly.ts'
import { blocker, Lab } from './support/lab.ts'

const reason = process.env['CI'] === 'true' ? undefined : blocker()
/** The first run on a machine downloads Debian. */
const DOWNLOAD_MS = 1_800_000
const INSTALL = '/srv/release/install.sh'
/** The second node of a machine needs ports of its own. */
const PORTS = '--peer-port 9856 --facade-port 9857'

interface Way {
  readonly how: string
  /** The accounts whose nodes are desk and attic. */
  readonly desk: string
  readonly attic: string
  /** What the new user types, and as whom. */
  readonly installs: readonly (readonly [account: string, script: string])[]
}

const WAYS: readonly Way[] = [
  { how: 'the Debian package', desk: 'root', attic: 'kim', installs: [['root', `sh ${INSTALL}`]] },
  {
    how: 'the archive, without being root',
    desk: 'ada',
    attic: 'sam',
    installs: [
      ['ada', `sh ${INSTALL}`],
      ['sam', `busybox sh ${INSTALL}`],
    ],
  },
]

describe.skipIf(reason !== undefined)(`on a bare Debian${reason === undefined ? '' : ` (${reason})`}`, () => {
  let lab: Lab
  beforeAll(async () => {
    lab = await Lab.boot(inject('release'), ['ada', 'kim', 'sam', 'eva', 'tom'])
  }, DOWNLOAD_MS)
  afterAll(() => lab?.remove())

  test.for(WAYS)('$how', async ({ desk, attic, installs }) => {
    const runs = (login: 'login' | 'withoutLogin') =>
      expect
        .poll(() => lab[login](desk, 'populi run --quiet --on attic -- id -un').catch(String), {
          interval: 500,
        })
        .toBe(`${attic}\n`)
    const nodeOf = async (account: string) =>
      (JSON.parse(await lab.login(account, 'populi status --json')) as { pid: number }).pid

    for (const [account, script] of installs)
      expect(await lab.login(account, script)).toMatch(/ is installed\. Next, type: \S*populi up\n$/)

    const share = desk === 'root' ? '/usr/share' : '.local/share'
    expect(await lab.login(desk, `zcat ${share}/man/man1/populi-run.1.gz`)).toContain('.TH POPULI-RUN 1')
    await lab.login(desk, `cat ${share}/zsh/*/_populi ${share}/fish/vendor_completions.d/populi.fish`)
    const tab = `. ${share}/bash-completion/completions/populi; COMP_LINE="populi subm" COMP_POINT=11 _populi; echo $COMPREPLY`
    expect(await lab.login(desk, `bash -c '${tab}'`)).toBe('submit\n')

    await lab.login(desk, 'populi up --new --node-id desk --lend')
    await stay(lab, desk)
    const invite = await lab.login(desk, 'populi invite 2>/dev/null')
    await lab.login(attic, `populi up --join - --node-id attic --lend ${PORTS}`, invite)
    await stay(lab, attic)
    await runs('login')

    // The service starts a node again that was killed.
    const killed = await nodeOf(attic)
    await lab.login(attic, `kill -KILL ${killed}`)
    await expect.poll(() => nodeOf(attic).catch(() => killed), { interval: 500 }).not.toBe(killed)
    await runs('login')

    await lab.reboot()
    await runs('withoutLogin')

    // Installing it again replaces the program, while the nodes go on until somebody restarts them.
    for (const [account, script] of installs)
      expect(await lab.login(account, script)).toMatch(
        /populi service restart\n(.*\n)?populi \S+ is installed\.\n$/,
      )
    for (const account of [desk, attic]) await lab.login(account, 'populi service restart --now')
    await runs('login')

    await lab.login(attic, 'populi down && populi up --detach')
    const detached = await nodeOf(attic)
    for (const [account] of installs)
      expect(await lab.login(account, `sh ${INSTALL} --uninstall`)).toContain('.local/share/populi')
    expect(await lab.login('root', `readlink /proc/${detached}/exe || true`)).toBe('')
    const data = "-path '*/.local/share/populi*'"
    expect(await lab.login('root', `find / -xdev -name '*populi*' -not -path '/srv/*' -not ${data}`)).toBe('')
    for (const account of [desk, attic])
      expect(await lab.login(account, 'ls .local/share/populi')).toContain('identity.key')
  })

  test('sudo asks for the password in a shell on another machine', NIGHTLY, async () => {
    await lab.login('root', 'usermod --append --groups sudo tom && chpasswd', 'tom:correct')
    // This starts the systemd of both accounts, with the groups that they have at that moment.
    await lab.login('root', `sh ${INSTALL} && loginctl enable-linger eva tom`)
    await lab.login('eva', 'populi up --new --node-id desk')
    const invite = await lab.login('eva', 'populi invite 2>/dev/null')
    await lab.login('tom', `populi up --join - --node-id attic --lend ${PORTS}`, invite)

    // The window of eva is a terminal of its own, and tmux keeps its screen.
    await lab.login('eva', 'tmux new-session -d')
    const screen = () => lab.login('eva', 'tmux capture-pane -p')
    const enter = (line: string) => lab.login('eva', `tmux send-keys '${line}' Enter`)
    const shows = (text: RegExp) => expect.poll(screen, { interval: 100 }).toMatch(text)

    await enter('populi shell attic; echo "ended $?"')
    await shows(/^tom@.*\$$/m)
    await enter('sudo id -un')
    await shows(/^\[sudo\] password for tom:$/m)
    await enter('wrong')
    await shows(/^Sorry, try again\.\n\[sudo\] password for tom:$/m)
    await enter('correct')
    await shows(/^root\ntom@.*\$$/m)
    expect(await screen()).not.toMatch(/wrong|correct/)

    // The task ends after a shell of root has ended in it, and its exit code arrives.
    await enter('sudo --shell')
    await shows(/^root@.*#$/m)
    await enter('exit 7')
    await shows(/^exit\ntom@.*\$$/m)
    await enter('exit')
    await shows(/^ended 7$/m)

    // The account of the node may not end processes of root. It ends them through sudo, or says that they are left.
    const cancelWhile = async (command: string) => {
      await enter('clear; populi shell attic')
      await shows(/^tom@.*\$$/m)
      await enter(command)
      await shows(/^\[sudo\] password for tom:$/m)
      await enter('correct')
      await expect.poll(sleeping, { interval: 100 }).toMatch(/^\d+$/)
      const pid = await sleeping()
      const tasks = JSON.parse(await lab.login('eva', 'populi tasks --json')) as {
        taskId: string
        state: string
      }[]
      const { taskId } = tasks.find(({ state }) => state === 'running') ?? {}
      return { pid, answer: await lab.login('eva', `populi cancel ${taskId}`) }
    }
    const sleeping = async () => (await lab.login('root', 'busybox pidof sleep || true')).trim()
    expect((await cancelWhile('sudo nohup sleep 4711')).answer).toContain(
      'cancelled on attic: ended by SIGHUP.',
    )
    expect(await sleeping()).toBe('')
    const { pid, answer } = await cancelWhile('sudo setsid --fork sleep 4711')
    expect(answer).toContain(`cancelled on attic: sleep 4711 (pid ${pid}) is still running there`)
    expect(answer).toContain(`\`sudo kill ${pid}\``)
    await lab.login('root', `kill ${pid}`)
  })
})

/** Where only root may let an account's services run without a login, the person reads what root has to type. */
async function stay(lab: Lab, account: string): Promise<void> {
  if (account === 'root') return
  expect(await lab.login(account, 'populi service status')).toContain(
    `sudo loginctl enable-linger ${account}`,
  )
  await lab.login('root', `loginctl enable-linger ${account}`)
}
