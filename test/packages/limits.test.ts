/**
 * The drill `npm run test:limits`: a real kernel enforces the limits of commands, under a real systemd. The node desk is a service of
 * root, and attic is one of an ordinary account. It takes minutes, so it runs only on request.
 */
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest'
import { KernelLab } from './support/kernel-lab.ts'

const START_MS = 1_800_000
const SLOWLY = { interval: 1000 }
const GROUPS = "find /sys/fs/cgroup -name 'command-*'"
/** Leaves a process of root without parent, session or marks, which ignores TERM. */
const DAEMON = `sudo sh -c 'trap "" TERM; setsid env -i sleep 1000 >/dev/null 2>&1 &' 2>/dev/null`

describe.runIf(process.env['OWN_KERNEL'] === '1')('2 real nodes on a kernel of their own', () => {
  let lab: KernelLab
  const root = (script: string): Promise<string> => lab.login('root', script)
  const run = (line: string): Promise<string> => root(`populi run --quiet ${line}; echo "exit $?"`)
  const sleepers = (): Promise<string> => root('pidof sleep || true')

  beforeAll(async () => {
    lab = await KernelLab.boot(inject('release'), ['ada'])
    await root('fallocate -l 256M /swap && mkswap /swap && swapon /swap')
    await root("echo 'ada ALL=NOPASSWD: ALL' >/etc/sudoers.d/ada && loginctl enable-linger ada")
    await root(`cat >/srv/daemon <<'END'\n${DAEMON}\nEND`)
    await root(
      'sh /srv/release/install.sh && populi up --new --node-id desk --lend && populi invite >/srv/invite',
    )
    await lab.login(
      'ada',
      'populi up --join - --node-id attic --lend --peer-port 9856 --facade-port 9857 </srv/invite',
    )
    // A reload must not take the controllers back.
    await lab.login('ada', 'systemctl --user daemon-reload && sudo systemctl daemon-reload')
  }, START_MS)
  afterAll(() => lab?.remove())

  test.for(['desk', 'attic'])(
    '%s ends the whole command at its memory limit, although there is swap',
    async (node) => {
      const command = "-- sh -c 'dd if=/dev/zero of=/dev/null bs=100M count=1 status=none; echo done'"
      expect(await run(`--on ${node} --max-memory 128MiB ${command}`)).toBe('done\nexit 0\n')
      expect(await run(`--on ${node} --max-memory 64MiB ${command}`)).toMatch(
        /^populi: .* more memory than its limit of 64 MiB\n.*--max-memory.*\nexit 137\n$/,
      )
      expect(await root(GROUPS)).toBe('')
    },
  )

  test('a command without limits has a group of its own too', async () => {
    expect(await run('--on attic -- cat /proc/self/cgroup')).toMatch(/\/command-.*\nexit 0\n$/)
    expect(await root(GROUPS)).toBe('')
  })

  test('a task keeps its memory limit through a restart of the node', async () => {
    const command = "sh -c 'cat /proc/self/cgroup; until [ -e /tmp/grow ]; do sleep 1; done; tail /dev/zero'"
    const { taskId } = JSON.parse(
      await root(`populi submit --json --on attic --max-memory 32MiB -- ${command} 2>/dev/null`),
    )
    await expect.poll(() => root(`populi logs ${taskId}`), SLOWLY).toMatch(/populi-tasks-.*\/command-/)
    await lab.login('ada', 'populi service restart && touch /tmp/grow')
    expect(await root(`populi wait ${taskId} || true`)).toContain('its limit of 32 MiB')
  })

  test('a busy command gets a fifth of a core', async () => {
    const busy = `TIMEFORMAT=%P; time timeout 10 sh -c "while :; do :; done"`
    expect(Number.parseFloat(await run(`--on attic --max-cores 0.2 -- bash -c '${busy}'`))).toBeLessThan(30)
  })

  test('input, variables and a missing program work as without limits', async () => {
    const line = `populi run -q --max-cores 1 --env 'A=$x y' -- sh -c 'cat; echo "$A"'`
    expect(await root(`echo in | ${line}`)).toBe('in\n$x y\n')
    expect(await run('--max-cores 1 -- ./absent')).toContain('exit 127')
    expect(await root(GROUPS)).toBe('')
  })

  test('a schedule has its limits', async () => {
    await root('populi schedule add job --cron @yearly --zone UTC --max-memory 32MiB -- tail /dev/zero')
    expect(await root('populi schedule run -f job --json || true')).toContain('out_of_memory')
  })

  test('an ordinary account ends a daemon of root', async () => {
    expect(await root('populi run --on attic --max-cores 1 -- sh /srv/daemon')).toMatch(
      /had left running: .*sleep 1000/,
    )
    expect(await sleepers()).toBe('')
  })

  test('the node ends that daemon when its guardian is killed', async () => {
    const command = "sh -c 'sh /srv/daemon && kill -KILL $PPID'"
    expect(await run(`--on attic --fallback none --max-cores 1 -- ${command}`)).toContain('guardian')
    expect(await sleepers()).toBe('')
    expect(await root(GROUPS)).toBe('')
  })

  test('the service starts again beside a process that cannot be killed', async () => {
    // A process in the freezer of version 1 survives KILL, like one that hangs in a GPU driver.
    await root('mkdir /run/ice && mount -t cgroup -o freezer none /run/ice && mkdir /run/ice/a')
    await root(`${dropIn('populi', 'TimeoutStopSec=5')} && echo FROZEN >/run/ice/a/freezer.state`)
    const hangs = "sh -c 'echo $$ >/run/ice/a/tasks'"
    expect(await run(`--on desk --max-cores 1 --timeout 3s -- ${hangs}`)).toContain('still running')
    await root('systemctl restart populi && echo THAWED >/run/ice/a/freezer.state')
    expect(await run('--on desk --max-memory 32MiB -- tail /dev/zero')).toContain('its limit of 32 MiB')
  })

  test('an account without the cpu controller limits only memory', async () => {
    await root(`systemctl stop user@1000 && ${dropIn('user@', 'Delegate=\\nDelegate=memory pids')}`)
    // The systemd of root's own login would keep the controller enabled for all accounts.
    await root('systemctl stop user@0 && systemctl start user@1000')
    await lab.login('ada', 'systemctl --user start populi || systemctl --user status populi')
    await expect
      .poll(() => run('--on attic --no-wait --max-cores 1 -- true'), SLOWLY)
      .toContain('systemctl edit user@.service')
    expect(await run('--on attic --max-memory 32MiB -- tail /dev/zero')).toContain('its limit of 32 MiB')
  })

  test('root leaves a group alone that was not delegated', async () => {
    await root(`systemctl stop populi && ${dropIn('populi', 'Delegate=no')} && systemctl start populi`)
    expect(await run('--on desk --max-memory 32MiB -- true')).toContain('populi service install')
    expect(await root('find /sys/fs/cgroup/system.slice/populi.service -mindepth 1 -type d')).toBe('')
  })
})

/** A script that adds a setting to a service. */
function dropIn(service: string, setting: string): string {
  const folder = `/etc/systemd/system/${service}.service.d`
  return `mkdir -p ${folder} && printf '[Service]\\n${setting}\\n' >>${folder}/lab.conf && systemctl daemon-reload`
}
