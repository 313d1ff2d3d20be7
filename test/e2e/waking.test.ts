/**
 * Real nodes in real networks. `box` reaches the household only through WireGuard, so `nas` has to send the magic packet.
 * SIGSTOP plays the suspend of `desk`, and a listener on its UDP port 9 plays the network card.
 */

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { controlClient } from '../../bootstrap/testbeds/control-client.ts'
import { CLI, DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { untilAllSee } from './support/conditions.ts'
import { addressOf, modelsEnv, placesOf } from './support/models.ts'
import { blocker, type MachineName, NetworkLab, overlayAddress } from './support/network-lab.ts'

/** CI must run these tests, so there they fail where they are impossible. */
const reason = process.env['CI'] === 'true' ? undefined : blocker()
if (reason !== undefined)
  process.stderr.write(`the tests of waking in real networks are skipped: ${reason}\n`)

const PLAYED_SERVER = new URL('../features/models/http/played-server.ts', import.meta.url)

const CARD = `const socket = require('node:dgram').createSocket('udp4')
  socket.on('message', (packet, from) => console.log(from.address, packet.toString('hex')))
  socket.bind(9, () => console.log('listening'))`
const MODEL_SERVER = `import('${PLAYED_SERVER}').then(async ({ PlayedServer }) =>
  console.log((await PlayedServer.start('big')).address))`
const CHAT = `import('${new URL('./support/models.ts', import.meta.url)}').then(async ({ answerer, chat }) =>
  console.log(await answerer(chat(process.argv[1], 'big'))))`

describe.skipIf(reason !== undefined)(
  '3 real nodes, of which desk sleeps and box is behind WireGuard',
  () => {
    let lab: NetworkLab
    let desk: DemoNode
    let nas: DemoNode
    let box: DemoNode
    let mac: string
    const children: ChildProcess[] = []
    /** The addresses from which magic packets for desk came since it fell asleep. */
    const senders = new Set<string>()

    function makeNode(name: MachineName, env: Readonly<Record<string, string>>): DemoNode {
      const host = name === 'box' ? overlayAddress(name) : '0.0.0.0'
      const where = { POPULI_PEER_HOST: host, POPULI_FACADE_HOST: host, POPULI_FACADE_LEGACY: 'false' }
      const rest = { POPULI_TIMING_PRESET: 'lan', POPULI_LEASE_TTL_MS: '30000', SHELL: '/bin/sh' }
      return new DemoNode(
        lab.folder,
        name,
        { ...where, ...env, ...rest },
        { peer: 9846, facade: 9847 },
        lab.prefix(name),
      )
    }

    function start(machine: MachineName, ...argv: readonly string[]) {
      const [program = '', ...args] = [...lab.prefix(machine), ...argv]
      const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'] })
      children.push(child)
      return child
    }

    async function serve(script: string, onLine: (line: string) => void = () => undefined): Promise<string> {
      const lines = createInterface(start('desk', process.execPath, '-e', script).stdout).on('line', onLine)
      return (await once(lines, 'line'))[0]
    }

    async function suspendDesk(): Promise<void> {
      await untilAllSee([box], 'desk', { status: 'alive' })
      desk.signal('SIGSTOP')
      await untilAllSee([box], 'desk', { status: 'dead' })
      senders.clear()
    }

    beforeAll(async () => {
      lab = await NetworkLab.make()
      mac = lab.sh('desk', 'cat /sys/class/net/eth0/address').trim()
      await serve(CARD, (line) => {
        const [from = '', packet] = line.split(' ')
        if (packet !== `${'ff'.repeat(6)}${mac.replaceAll(':', '').repeat(16)}`) return
        senders.add(from)
        desk.signal('SIGCONT')
      })
      desk = makeNode('desk', { ...modelsEnv(await serve(MODEL_SERVER)), POPULI_MODELS_SHARE: 'on' })
      nas = makeNode('nas', {})
      box = makeNode('box', modelsEnv())
      await formMesh(nas, [desk, box], () => undefined)
      // The default route of nas leads into the VPN, as with an exit node.
      lab.sh('nas', 'ip route add 10.99.1.0/24 via 10.99.0.254; ip route replace default dev wg0')
    })

    afterAll(async () => {
      await Promise.all([desk, nas, box].map((node) => node?.end('SIGKILL')))
      for (const child of children) child.kill('SIGKILL')
      await lab?.end()
    })

    it('populi wakeable on is kept in populi.toml, and names the card but not the VPN', async () => {
      expect(await desk.cli(['wakeable', 'on'])).toContain(`through eth0 (${mac}, 10.99.0.1/24). `)
      expect(await readFile(join(desk.dataDir, 'populi.toml'), 'utf8')).toMatch(/allow = true/)
      expect((await controlClient(desk.dataDir).doctor({})).machine.wake?.cards).toEqual([
        { name: 'eth0', state: 'unknown' },
      ])
      // The list of models travels after the record that allows waking.
      await desk.end('SIGTERM')
      await desk.up()
      await expect.poll(() => placesOf(box, 'big')).toEqual({ desk: expect.stringMatching(/loaded|on_disk/) })
    })

    it('a task wakes desk through nas, and runs', async () => {
      await suspendDesk()
      expect(await box.cli(['run', '--on', 'desk', '--', 'cat', '/sys/class/net/eth0/address'])).toBe(
        `${mac}\n`,
      )
      expect([...senders]).toEqual(['10.99.0.2'])
    })

    it('populi wake says who has sent the packet', async () => {
      await suspendDesk()
      expect(await box.cli(['nodes'])).toMatch(/^desk +asleep /m)
      expect(await box.cli(['wake', 'desk'])).toMatch(
        /^nas sent the magic packet to desk\..*\ndesk is awake after /,
      )
    })

    it('populi status calls desk asleep, and populi cp wakes it', async () => {
      await suspendDesk()
      expect(await box.cli(['status'])).toContain('asleep')
      const [source, copy] = [join(lab.folder, 'notes'), join(lab.folder, 'copy')]
      await writeFile(source, 'from desk')
      await box.cli(['cp', `desk:${source}`, copy])
      expect(await readFile(copy, 'utf8')).toBe('from desk')
    })

    it('a shell says that desk is asleep, and opens there', async () => {
      await suspendDesk()
      const command = `${process.execPath} ${CLI} --data-dir ${box.dataDir} shell desk`
      const terminal = start('box', 'script', '-qec', command, '/dev/null')
      terminal.stdin.write('cat /sys/class/net/eth0/address; exit\n')
      expect(await text(terminal.stdout)).toMatch(new RegExp(`desk is asleep.*${mac}`, 's'))
    })

    it('after a restart of box and nas, a request for a model of desk wakes it, and a list of models does not', async () => {
      await suspendDesk()
      for (const node of [nas, box]) await node.end('SIGTERM')
      await Promise.all([nas.up(), box.up()])
      await untilAllSee([box], 'nas', { status: 'alive' })
      expect([await placesOf(box, 'big'), [...senders]]).toEqual([{ desk: 'worker_asleep' }, []])
      expect(await text(start('box', process.execPath, '-e', CHAT, await addressOf(box)).stdout)).toBe(
        'desk\n',
      )
    })
  },
)
