/**
 * Sleep locks with the real logind and polkit of Debian. The lab has a `/sys/power` and power supplies of its own, and its
 * suspend only writes down which locks were held.
 */
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest'
import { blocker, Lab } from './support/lab.ts'

const reason = blocker()
/** The first run on a machine downloads Debian. */
const DOWNLOAD_MS = 1_800_000
const POLL = { interval: 500 }
const SUPPLIES = '/sys/class/power_supply'

/** Logind waits an hour for a delay lock here, so a suspend shows that the node has released it. */
const HARMLESS_SUSPEND = `set -e
mount -t tmpfs -o mode=755 tmpfs /sys/power && echo mem >/sys/power/state
mount -t tmpfs -o mode=755 tmpfs ${SUPPLIES}
mkdir -p /etc/systemd/system/systemd-suspend.service.d
printf '[Service]\\nExecStart=\\nExecStart=/bin/sh -c "systemd-inhibit --list >/run/slept"\\n' >/etc/systemd/system/systemd-suspend.service.d/lab.conf
echo InhibitDelayMaxSec=1h >>/etc/systemd/logind.conf
systemctl daemon-reload && systemctl restart systemd-logind`

/** The flag 1 makes logind respect locks although root asks. */
const SUSPEND =
  'busctl call org.freedesktop.login1 /org/freedesktop/login1 org.freedesktop.login1.Manager SuspendWithFlags t 1 2>&1'

describe.skipIf(reason !== undefined)(
  `with logind${reason === undefined ? '' : ` (left out: ${reason})`}`,
  () => {
    let lab: Lab
    const asRoot = (script: string) => lab.withoutLogin('root', script)
    const asAda = (script: string) => lab.withoutLogin('ada', script)
    const locksOf = async (account: string): Promise<readonly string[]> => {
      const lines = (await asRoot('systemd-inhibit --list --no-legend')).split('\n')
      const own = lines.filter((line) => new RegExp(`^Populi Mesh +\\d+ +${account} .* sleep `).test(line))
      return own.map((line) => line.trim().split(' ').at(-1) ?? '').toSorted()
    }
    const expectLocks = (account: string, ...modes: readonly string[]) =>
      expect.poll(() => locksOf(account), POLL).toEqual(modes)
    const findingsOfAda = async () =>
      (
        JSON.parse(await asAda('populi doctor --json || true')) as {
          findings: { code: string; hint: string }[]
        }
      ).findings.filter(({ code }) => code === 'sleep.lock_denied')

    beforeAll(async () => {
      lab = await Lab.boot(inject('release'), ['ada'], ['polkitd', 'libglib2.0-bin'])
      await asRoot(HARMLESS_SUSPEND)
      await asRoot('sh /srv/release/install.sh && loginctl enable-linger ada')
    }, DOWNLOAD_MS)
    afterAll(() => lab?.remove())

    test('root: the node holds its locks while a task runs, and not before or after', async () => {
      await asRoot('populi init --node-id desk && populi up --detach')
      expect(await locksOf('root')).toEqual([])
      await asRoot('populi submit -- sh -c "until test -e /run/done; do sleep 0.1; done"')
      await expectLocks('root', 'block', 'delay')
      await asRoot('touch /run/done')
      await expectLocks('root')
    })

    test('root: on battery a task only delays a suspend, until the node has prepared for it', async () => {
      await asRoot('populi submit -- sleep infinity')
      await expectLocks('root', 'block', 'delay')
      await asRoot(
        `cd ${SUPPLIES} && mkdir AC BAT0 && echo Battery >BAT0/type && echo Mains >AC/type && echo 0 >AC/online`,
      )
      await expectLocks('root', 'delay')
      await asRoot(SUSPEND)
      await expect.poll(() => asRoot('cat /run/slept || true'), POLL).toBe('No inhibitors.\n')
      expect(await asRoot('cat ~/.local/share/populi/node.log')).toContain('the machine is about to suspend')
      await asRoot(`echo 1 >${SUPPLIES}/AC/online`)
      await expectLocks('root', 'block', 'delay')
    })

    test('root: no lock and no process of one outlives a killed node', async () => {
      const { pid } = JSON.parse(await asRoot('populi status --json')) as { pid: number }
      await asRoot(`kill -KILL ${pid}`)
      await expectLocks('root')
      await expect.poll(() => asRoot('busybox ps -o comm'), POLL).not.toMatch(/inhibit|gdbus|^cat$/m)
    })

    test('a service without a session: tasks run without the lock, and get it with the rule that doctor prints', async () => {
      await lab.login('ada', 'populi up --new --node-id attic')
      await expect.poll(() => asRoot('loginctl list-sessions --no-legend'), POLL).toBe('')
      expect(await findingsOfAda()).toEqual([])
      await asAda('populi lend on && populi submit -- sleep infinity')
      await expect.poll(() => asRoot('journalctl _UID=$(id -u ada)'), POLL).toContain('has no sleep lock')
      await expect
        .poll(() => asAda('populi logs last 2>&1'), POLL)
        .toContain('attic may suspend during this task')
      await expectLocks('ada', 'delay')
      expect(await asAda('populi run --quiet -- echo works')).toBe('works\n')

      const [finding] = await findingsOfAda()
      const [, command = ''] = /`([^`]+)`/.exec(finding?.hint ?? '') ?? []
      await asRoot(command)
      await expect.poll(findingsOfAda, POLL).toEqual([])
      await expectLocks('ada', 'block', 'delay')
      await expect(asRoot(SUSPEND)).rejects.toThrow('Access denied')
    })
  },
)
