import { realpath, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { defineFeature } from '../../src/features/feature.ts'
import { wakeFeature } from '../../src/features/wake/index.ts'
import { create } from '../../src/features/wake/node/index.ts'
import { CONFIRM_AWAKE } from '../../src/features/wake/node/messages.ts'
import { LINUX_WAKE_SYSTEM, type WakeSystem } from '../../src/features/wake/node/system.ts'
import type { Host } from '../../src/node/host.ts'
import { REQUEST, temporaryFolder } from '../node/control/harness.ts'
import { addNode, captureLog, ENDLESS, startDesk } from './support.ts'

test('a command runs in `commands.cwd`, with `commands.env`, `commands.nice` and the names of `paths`', async () => {
  const folder = await realpath(await temporaryFolder())
  const desk = await startDesk({
    'commands.cwd': folder,
    'commands.env': `PLACE=study\nPATH=${process.env['PATH']}`,
    'commands.nice': 19,
    paths: `photos=${folder}`,
  })
  // The node may lower the priority after the command has started.
  const script = 'until [ "$(nice)" = 19 ]; do sleep 0.05; done; echo "$(pwd) $PLACE $0"'
  const demand = { resources: { paths: ['photos'] } }
  const { taskId } = await desk.client.submit({ ...REQUEST, argv: ['sh', '-c', script, '@photos'], demand })
  await expect
    .poll(async () => (await desk.populi('logs', `${taskId}`)).out)
    .toBe(`${folder} study ${folder}\n`)
})

test('only a node with `node.keepAwake` asks for a sleep lock', async () => {
  const bin = await temporaryFolder()
  for (const name of ['systemd-inhibit', 'gnome-session-inhibit'])
    await writeFile(join(bin, name), '#!/bin/sh\nexit 1\n', { mode: 0o755 })
  vi.stubEnv('PATH', `${bin}:${process.env['PATH']}`)
  onTestFinished(() => void vi.unstubAllEnvs())
  const readLog = captureLog()
  const desk = await startDesk({ 'node.keepAwake': false, 'log.level': 'debug' })
  await desk.client.submit(ENDLESS)
  // Attic gets its task later, so desk would be refused first.
  const attic = await addNode(desk, 'attic', { 'node.keepAwake': true, 'log.level': 'debug' })
  await attic.client.submit(ENDLESS)
  const listRefused = () => readLog().flatMap(({ lock, node }) => (lock === undefined ? [] : node))
  await expect.poll(listRefused).toContain('attic')
  expect(listRefused()).not.toContain('desk')
})

const CARD = { mac: '02:00:00:00:00:01', cidr: '192.168.7.2/24' }

test('2 nodes: one with `wake.allow` tells of its card, and suspends `wake.sleepWhenIdle` after it was woken', async () => {
  let nowMs = 0
  let suspendedAtMs: number | undefined
  // This is never undone, so that no late timer can suspend the real machine.
  Object.assign(LINUX_WAKE_SYSTEM, {
    cards: () => [{ ...CARD, name: 'eth0', isWireless: false, mayWake: true }],
    broadcast: async () => undefined,
    wakeOnLan: async () => 'on',
    isAnyoneLoggedIn: async () => false,
    suspendDeniedTo: async () => undefined,
    suspend: async () => {
      suspendedAtMs = nowMs
    },
  } satisfies WakeSystem)
  /** Only this feature gets timers that fire at once and move its clock. */
  const createInFastTime = (host: Host) => {
    const after = (ms: number, run: () => void) =>
      host.scheduler.after(1, () => {
        nowMs += ms
        run()
      })
    return create({
      ...host,
      clock: Object.assign(Object.create(host.clock), { now: () => nowMs }),
      scheduler: Object.assign(Object.create(host.scheduler), { after }),
    })
  }
  const fastWake = defineFeature({ ...wakeFeature, load: async () => ({ create: createInFastTime }) })
  const desk = await startDesk({ 'wake.allow': true, 'wake.sleepWhenIdle': '5m' }, [fastWake])
  const { node } = (await addNode(desk, 'attic')).host
  const { peerId, nodeId } = desk.ready
  await expect.poll(() => node.membership.member(peerId)?.record?.wake_cards).toEqual([CARD])
  desk.host.events.record({ kind: 'node', type: 'node:slept', node: nodeId })
  await node.rpc.request(peerId, CONFIRM_AWAKE, { wasPacketSent: true }, 120_000)
  await expect.poll(() => suspendedAtMs).toBeGreaterThanOrEqual(300_000)
})
