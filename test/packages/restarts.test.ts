/**
 * Promise P13 under a real systemd. The worker attic is the service of an ordinary account, installed from the archive. The submitter
 * desk is that of root, installed from the Debian package. The tests build on each other.
 */
import { execFileSync } from 'node:child_process'
import { appendFileSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest'
import { labBlocker } from '../../bootstrap/testbeds/containers/engine-lab.ts'
import { compiler, DEVICES, FakeDriver } from '../gpu/fake-nvml/fake-driver.ts'
import { buildRelease, copySources, ROOT } from './support/build.ts'
import { blocker, Lab } from './support/lab.ts'

const STEP_MS = 900_000
const SLOWLY = { interval: 1000, timeout: 180_000 }
const INSTALL = 'sh /srv/release/install.sh'
const UPGRADE = 'sh /srv/newer/install.sh'
const NEWER_VERSION = '0.99.0'
const TOKEN = 'hf_0123456789abcdef'
const IMAGE = 'localhost/tools'
const DROP_INS = '~/.config/systemd/user/populi.service.d'

const COPY_PODMAN = `
programs=$(for name in podman conmon runc catatonit newuidmap newgidmap; do PATH=/usr/bin:/usr/sbin command -v $name; done)
libraries=$(ldd $programs | sed -n 's|.*=> \\(/lib[^ ]*\\).*|/usr\\1|p' | sort -u)
cd / && cp --parents -npL $programs $libraries /usr/libexec/podman/catatonit /etc/containers/policy.json "$1"`

const SET_UP_ACCOUNT = `set -e
mkdir -p .config/containers ${DROP_INS} image/bin
printf '[engine]\\nruntime="runc"\\n[containers]\\npids_limit=0\\n' >.config/containers/containers.conf
cp --parents -L /bin/busybox $(ldd /bin/busybox | grep -o '/[^ ]*') image
for name in sh sleep; do ln -s busybox image/bin/$name; done
tar -C image -cf image.tar . && podman import --change 'ENV PATH=/bin' image.tar ${IMAGE}
printf '[Service]\\nEnvironment=POPULI_NVML_LIBRARY=/srv/libnvidia-ml.so.1 FAKE_NVML_SCENARIO=/srv/scenario\\n' >${DROP_INS}/gpu.conf
${INSTALL}`

const gate = (name: string): string => `until [ -e /tmp/${name} ]; do sleep 1; done`

/** The edit changes the hashes in the names of the program's files, so an old process would not find its files in the new build. */
async function buildNewerRelease(folder: string): Promise<void> {
  const sources = join(folder, 'sources')
  copySources(sources)
  symlinkSync(join(ROOT, 'node_modules'), join(sources, 'node_modules'))
  const manifest = JSON.parse(readFileSync(join(sources, 'package.json'), 'utf8'))
  writeFileSync(join(sources, 'package.json'), JSON.stringify({ ...manifest, version: NEWER_VERSION }))
  appendFileSync(join(sources, 'src/base/limits.ts'), 'Object.assign(globalThis, { isNewerBuild: true })\n')
  await buildRelease(sources, join(folder, 'newer'), '--for=here')
}

const canRun = (blocker() ?? labBlocker()) === undefined && compiler !== undefined

describe.runIf(canRun)('2 real nodes under systemd', { timeout: STEP_MS }, () => {
  let lab: Lab
  const root = (script: string) => lab.login('root', script)
  const ada = (script: string) => lab.login('ada', script)
  const until = (script: string, as = root) => expect.poll(() => as(script).catch(String), SLOWLY)
  const enter = (line: string) => root(`tmux send-keys '${line}' Enter`)
  const screen = () => until('tmux capture-pane -p')
  const crash = 'kill -KILL $(systemctl --user show --property=MainPID --value populi)'
  const submit = async (flags: string, script: string): Promise<string> => {
    const line = `cd project && TOKEN=${TOKEN} populi submit --json ${flags} -- sh -c '${script}' 2>/dev/null`
    return JSON.parse(await root(line)).taskId
  }
  const finish = (task: string) =>
    root(`populi wait ${task} >/dev/null 2>&1; echo "exit $?"; populi logs ${task} 2>/dev/null`)
  /** Starts a task that writes `saved` into /tmp/NAME when it gets SIGTERM. */
  const startSaving = async (name: string): Promise<string> => {
    await ada('systemctl --user start populi')
    const script = `trap "echo saved >/tmp/${name}; exit" TERM; echo runs >/tmp/${name}; sleep 9999 & wait`
    await until('populi run --quiet --on attic -- echo works').toBe('works\n')
    const taskId = await submit('--on attic --fallback none', script)
    await until(`cat /tmp/${name}`).toBe('runs\n')
    return taskId
  }

  beforeAll(async () => {
    lab = await Lab.boot(inject('release'), ['ada'])
    await buildNewerRelease(join(lab.folder, 'srv'))
    execFileSync('sh', ['-ec', COPY_PODMAN, 'sh', lab.folder], { stdio: 'pipe' })
    const driver = FakeDriver.buildIn(join(lab.folder, 'srv'))
    driver.keepsCalls = false
    driver.write([`device ${DEVICES[0].uuid} ${DEVICES[0].totalBytes} 0 ${DEVICES[0].name}`])
    await root(
      'mount --make-rshared / && loginctl enable-linger ada && mkdir project && echo 0 >project/rows',
    )
    await ada(SET_UP_ACCOUNT)
    await root(`${INSTALL} && populi up --new --node-id desk && populi invite >/srv/invite`)
    await ada('populi up --join - --node-id attic --lend --peer-port 9856 --facade-port 9857 </srv/invite')
  }, STEP_MS)
  afterAll(() => lab?.remove())

  test('a training, a container and a shell go through kill -9, restarts and an upgrade', async () => {
    await until('populi gpus').toContain('4090')
    const step = 'echo $$ $TOKEN $CUDA_VISIBLE_DEVICES; echo $$ >>rows'
    const training = await submit(
      '--on attic --files --env TOKEN --gpus 1',
      `${step}; ${gate('away')}; ${step}; ${gate('end')}; ${step}; exit 7`,
    )
    const container = await submit(
      `--on attic --image ${IMAGE}`,
      `echo one; ${gate('end')}; echo two; exit 5`,
    )
    const short = await submit('--on attic', `echo one; ${gate('away')}; echo two; exit 3`)
    const atDesk = await submit('--on desk', `echo one; ${gate('end')}; echo two`)
    for (const task of [training, container, short, atDesk])
      await until(`populi logs ${task}`).toMatch(/^(one|\d+ \*)/m)
    const next = await submit('--on attic --gpus 1', 'test -e /tmp/end')
    await root('tmux new-session -d -x 200 -y 100')
    await enter('populi shell attic; echo "ended $?"')
    await screen().toMatch(/^ada@.*\$$/m)
    await enter('code=9; echo "set $code"')
    await screen().toContain('set 9')

    await ada(`${crash} && touch /tmp/away`)
    expect(await finish(short)).toBe('exit 3\none\ntwo\n')

    await enter('populi service restart; echo "restarted $?"')
    await screen().toContain('restarted 0')

    // The second installation finds only the guardian in the first folder.
    await ada(`${UPGRADE} && systemctl --user restart populi && ${UPGRADE} && populi service restart`)
    expect(await ada('ls .local/lib/populi | wc -l')).toBe('3\n')
    const listProgram = () => root('ls /usr/lib/populi/dist/program')
    const oldFiles = await listProgram()
    await root(`${UPGRADE} && systemctl restart populi`)
    expect(await listProgram()).not.toBe(oldFiles)
    for (const as of [root, ada]) await until('populi status --json', as).toContain(NEWER_VERSION)

    await root(`touch /tmp/end && populi exec ${container} -- busybox mkdir -p /tmp/end || true`)
    const ended = await finish(training)
    const [, pid] = /^(\d+) /m.exec(ended) ?? []
    expect(ended).toBe(`exit 7\n${`${pid} ${'*'.repeat(TOKEN.length)} ${DEVICES[0].uuid}\n`.repeat(3)}`)
    expect(await root('cat project/rows')).toBe(`0\n${`${pid}\n`.repeat(3)}`)
    expect(await finish(container)).toBe('exit 5\none\ntwo\n')
    expect(await finish(atDesk)).toBe('exit 0\none\ntwo\n')
    expect(await finish(next)).toBe('exit 0\n')
    await enter('exit $code')
    await screen().toContain('ended 9')
    await until("systemctl --user list-units --no-legend 'populi-tasks-*' | wc -l", ada).toBe('1\n')
  })

  test.for([
    ['stop', 'systemctl --user stop populi'],
    ['crash-in-stop', `${crash} && systemctl --user stop populi`],
    [
      'stop-after-crash',
      `${crash} && until systemctl --user show populi | grep -q =auto-restart; do :; done; systemctl --user stop populi`,
    ],
    ['down-after-crash', `${crash} && populi down`],
  ] as const)('%s ends a task with SIGTERM, and leaves no scope', async ([name, script]) => {
    await startSaving(name)
    await ada(script)
    await until(`cat /tmp/${name}`).toBe('saved\n')
    await until("systemctl --user list-units --no-legend 'populi-tasks-*'", ada).toBe('')
  })

  test('at a shutdown the node ends its task, before systemd stops the scope', async () => {
    const task = await startSaving('shutdown')
    expect(await root('systemctl stop user@1000 && cat /tmp/shutdown')).toBe('saved\n')
    await until(`populi task ${task} --json`).toContain('the worker was shut down')
    await root('systemctl start user@1000')
  })

  test('without a scope the restart waits, and its maintenance ends with the next start', async () => {
    await ada(
      `printf '[Service]\\nMemoryMax=8G\\n' >${DROP_INS}/limit.conf && systemctl --user daemon-reload && systemctl --user restart populi`,
    )
    await startSaving('limited')
    await ada('populi service restart >said 2>&1 &')
    await until('cat said', ada).toContain('Waiting for 1 task')
    await lab.reboot()
    await until('populi run --quiet --no-wait --on attic -- echo works', ada).toBe('works\n')
  })

  test('uninstalling names the task that it ends', async () => {
    const task = await startSaving('uninstall')
    expect(await ada(`${INSTALL} --uninstall`)).toContain(`task ${task}: sh -c trap`)
    expect(await root('cat /tmp/uninstall')).toBe('saved\n')
  })
})
