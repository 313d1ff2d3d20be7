/**
 * The drill `npm run test:power`: one training goes through all that a desktop does to it. desk is a virtual machine, where the installed
 * package is the service of an ordinary account. The tests build on each other. They take minutes, so they run only on request.
 */
import { execFile } from 'node:child_process'
import { cp, mkdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest'
import { EMULATED_MS, SLOWLY, VirtualMachine } from './support/virtual-machine.ts'

const run = promisify(execFile)

const TRAINING = join(import.meta.dirname, 'support/train.pl')
/** It allocates at once. With a slow leak, the kernel thrashes for minutes before it kills. */
const GREEDY = `perl -e '$all = "x"; $all x= 1000 << 20'`

describe.runIf(process.env['OWN_KERNEL'] === '1')(
  'a training in a virtual machine',
  { timeout: EMULATED_MS },
  () => {
    let lab: VirtualMachine
    let project: string
    const root = (script: string): Promise<string> => lab.login('root', script)
    const ada = (script: string): Promise<string> => lab.login('ada', script)

    /** @returns all that the script has printed, also if it fails. */
    async function laptop(script: string): Promise<string> {
      const home = join(lab.folder, 'laptop')
      const env = {
        HOME: home,
        PATH: `${home}/usr/bin:${process.env['PATH']}`,
        VOX_MESH_DEVICE_CLASS: 'laptop',
        POPULI_KEEP_AWAKE: 'false',
        POPULI_TAILSCALE_SOCKET: '/nonexistent',
      }
      return (
        await run('env', [...lab.neighbour, 'sh', '-c', `exec 2>&1; ${script}; true`], { env, cwd: project })
      ).stdout
    }

    const untilLogged = (text: string) =>
      expect.poll(() => laptop('populi logs train'), SLOWLY).toContain(text)
    const openGate = (step: number) =>
      root(`cd /srv && echo ${step} >next && sync next && mv next gate && sync .`)
    async function trainUntil(step: number): Promise<void> {
      await openGate(step)
      await untilLogged(`step ${step}\n`)
    }

    beforeAll(async () => {
      lab = await VirtualMachine.boot(inject('release'), ['ada'])
      project = join(lab.folder, 'project')
      await cp(TRAINING, join(project, 'train.pl'))
      await laptop(`dpkg --extract ${inject('release')}/*_amd64.deb ~`)
    }, EMULATED_MS)
    afterAll(async () => {
      if (project !== undefined) await laptop('populi down')
      await lab?.remove()
    })

    test('the service starts, and the laptop joins', async () => {
      await root('loginctl enable-linger ada')
      await ada('populi up --new --node-id desk --lend --on eth0 && sync')
      const invite = (await ada('populi invite 2>/dev/null')).trim()
      // The first request to an emulated node can take longer than the laptop waits.
      await expect
        .poll(
          () =>
            laptop(`echo '${invite}' | populi up --join - --node-id laptop --on eth0 --no-service --detach`),
          SLOWLY,
        )
        .toContain('runs in the background')
      await expect.poll(() => laptop('populi nodes'), SLOWLY).toMatch(/desk +alive.* on /)
    })

    test('after a power cut, it goes on from the checkpoint that its keeper had just taken', async () => {
      await openGate(150)
      const options = '--name train --on desk --keeper desk --checkpoint runs --grace 5m --memory 700MiB'
      expect(await laptop(`populi submit ${options} -- perl train.pl /srv/gate 650`)).toMatch(/^\d+$/m)
      await expect
        .poll(() => laptop('populi task train --json'), SLOWLY)
        .toMatch(/"checkpoint":.*"atUnixMs"/s)
      // This commits the journal of ext4, and so the names and sizes of files whose content is not on the disk.
      await openGate(150)
      await lab.cutPower()
      await lab.powerOn()
      await untilLogged('starts at 100\nstep 150\n')
    })

    test('at a reboot, it has the time to save, and loses no step', async () => {
      await lab.reboot()
      await untilLogged('starts at 150\n')
    })

    test('it sleeps through a suspend to RAM', async () => {
      await lab.suspend(
        async () => await expect.poll(() => laptop('populi nodes'), SLOWLY).toMatch(/desk +(dead|asleep)/),
      )
      expect(await root('cat /sys/power/suspend_stats/success')).toBe('1\n')
      await trainUntil(300)
    })

    test('a smaller neighbour that outgrows its reservation is killed in its place', async () => {
      await laptop(`populi submit --name greedy --on desk --keeper desk --memory 50MiB -- ${GREEDY}`)
      expect(await laptop('populi wait greedy')).toMatch(/no memory left/)
      await trainUntil(350)
    })

    test('its model is that of an uninterrupted run', async () => {
      await openGate(400)
      expect(await laptop('populi wait train')).toContain('exit code 0')
      expect((await laptop('populi logs train')).match(/(?<=starts at )[1-9]\d*/g)).toEqual(['100', '150'])
      const local = join(lab.folder, 'local')
      await mkdir(local)
      await run('perl', [TRAINING], { cwd: local })
      expect(await readFile(join(project, 'model.txt'), 'utf8')).toBe(
        await readFile(join(local, 'model.txt'), 'utf8'),
      )
    })
  },
)
