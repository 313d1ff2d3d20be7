/** Nodes of two protocols are cut off from each other, and today's names the other one (ADR 0156). */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { RELEASES, type Release } from '../../bootstrap/testbeds/released/releases.ts'
import { PROTOCOL_NUMBER, present } from '../../src/base/index.ts'
import { findFreePort } from '../../src/net/index.ts'
import { VERSION } from '../../src/node/control/version.ts'
import { untilAllSee, untilConnected, untilTask } from '../e2e/support/conditions.ts'
import { type Machine, PATIENT } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'
import { selectOldestAndNewest } from './support/tested-releases.ts'

const TEST_MS = 600_000

const nodesShape = z.array(z.looseObject({ nodeId: z.string(), peerId: z.string(), status: z.string() }))

const readNode = async (at: Machine, { name }: Machine) =>
  (await at.json(nodesShape, ['nodes'])).find(({ nodeId }) => nodeId === name)

async function openMachines(release: Release): Promise<ReleasedMachines> {
  const machines = await ReleasedMachines.of(release)
  onTestFinished(() => machines.end())
  return machines
}

async function restartWith(machine: Machine, program: string): Promise<void> {
  await machine.end('SIGTERM')
  machine.install(program)
  await machine.up()
}

async function expectNamed(at: Machine, sentence: string): Promise<void> {
  await expect.poll(() => at.cli(['nodes']), PATIENT).toContain(sentence)
  expect((await at.cli(['status'])).replace(/\s+/g, ' ')).toContain(sentence)
  const { out, code } = await at.call(['doctor', '--json'])
  const [message, hint] = sentence.split('; ')
  expect(code).toBe(1)
  expect(JSON.parse(out).findings).toContainEqual(
    expect.objectContaining({ code: 'net.other_protocol', message, hint }),
  )
}

const describeCutOff = (peer: Machine, version: string, at: Machine): string =>
  `${peer.name} runs populi ${version}, which cannot talk to populi ${VERSION} on ${at.name}`

const describeStep = (version: string, { name }: Machine): string =>
  `install populi ${version} on ${name}, and run \`populi service restart\` there`

describe.each(selectOldestAndNewest(RELEASES))('version $version and today', (release) => {
  const shown = release.version === '0.7.0' ? '0.7.0' : '0.6.0 or older'

  it(
    '3 voters, upgraded one by one: each side sees a partition, and a task waits for the upgrade of its machine',
    async () => {
      const machines = await openMachines(release)
      const add = async (name: string) => machines.add(name, machines.program, await findFreePort())
      const all = [await add('a'), await add('b'), await add('c')] as const
      await formMesh(all[0], all.slice(1), () => undefined)
      // The lower peer id chooses the connection, so the machine in the middle meets both cases.
      const [low, today, high] = (await all[0].json(nodesShape, ['nodes']))
        .toSorted((one, other) => (one.peerId < other.peerId ? -1 : 1))
        .map(({ nodeId }) => all.find(({ name }) => name === nodeId)) as [Machine, Machine, Machine]
      const nameOld = (old: Machine) => `${describeCutOff(old, shown, today)}; ${describeStep(VERSION, old)}`

      await restartWith(today, TODAY)
      for (const old of [low, high]) await expectNamed(today, nameOld(old))
      expect(await readNode(today, low)).toMatchObject({
        status: 'unseen',
        version: shown,
        update: { isNeeded: true, features: [], protocol: 1 },
      })
      const waiting = await today.submit(['--on', low.name, '--fallback', 'none'], 'echo done at last')
      await expect.poll(() => today.cli(['explain', waiting]), PATIENT).toContain(nameOld(low))
      await low.expectRuns(high)
      expect((await today.status()).authority.leader).toBeNull()
      for (const old of [low, high]) {
        expect(await readNode(old, today)).toMatchObject({ status: expect.stringMatching(/^(left|dead)$/) })
        expect(await readFile(`${old.dataDir}.log`, 'utf8')).not.toMatch(/hanging up|framing|"level":"error"/)
      }

      await low.end('SIGTERM')
      await restartWith(today, TODAY)
      expect(await today.cli(['nodes'])).toContain(nameOld(low))

      low.install(TODAY)
      await low.up()
      await untilTask(today, waiting, { state: 'completed', node: low.name, starts: 1 })
      expect(await today.cli(['nodes'])).not.toContain(nameOld(low))
      await restartWith(high, TODAY)
      await untilConnected(all)
      await high.expectRuns(today)
      expect(await today.cli(['status'])).not.toContain('cannot talk')
      const newcomer = machines.add('d', TODAY)
      await newcomer.join(low)
      await newcomer.up()
      await untilAllSee(all, 'd', { status: 'alive' })
    },
    TEST_MS,
  )

  it.for(['joins', 'invites'])(
    'a released machine that %s is refused, and the invite stays valid',
    { timeout: TEST_MS },
    async (part) => {
      const machines = await openMachines(release)
      const [ofMesh, other] = part === 'joins' ? [TODAY, machines.program] : [machines.program, TODAY]
      const host = machines.add('host', ofMesh)
      await formMesh(host, [], () => undefined)
      const invite = await host.cli(['invite'])
      const guest = machines.add('guest', other)
      const { code, err } = await guest.call(['join', '-', '--node-id', 'guest'], invite)
      const tooOld = part === 'joins' ? 'joining machine is too old' : 'made the invite is too old'
      expect(code).not.toBe(0)
      expect(err).toMatch(release.version === '0.1.0' ? /this (program|version of populi) reads/ : tooOld)
      guest.install(ofMesh)
      await guest.cli(['join', '-', '--node-id', 'guest'], invite)
    },
  )
})

it(
  '2 machines, one with a later protocol: both name the other, and the older one as the one to upgrade',
  async () => {
    const machines = await openMachines(present(RELEASES.at(-1), 'a release'))
    const later = join(machines.folder, 'later.mjs')
    const imports = ['./support/later-protocol.ts', '../../src/cli/main.ts'].map(
      (path) => `await import('${new URL(path, import.meta.url)}')\n`,
    )
    await writeFile(later, imports.join(''))
    const desk = machines.add('desk', TODAY, await findFreePort())
    const attic = machines.add('attic', TODAY, await findFreePort())
    await formMesh(desk, [attic], () => undefined)

    await restartWith(attic, later)
    await expectNamed(desk, `${describeCutOff(attic, '9.0.0', desk)}; ${describeStep('9.0.0', desk)}`)
    await untilAllSee([attic], 'desk', { update: { isNeeded: true, protocol: PROTOCOL_NUMBER } })
    expect(await readNode(desk, attic)).toMatchObject({
      status: expect.stringMatching(/^(left|dead)$/),
      version: '9.0.0',
      update: { isNeeded: false, protocol: PROTOCOL_NUMBER + 1 },
    })
    const refused = await machines.add('new', later).call(['join', '-'], await desk.cli(['invite']))
    expect(refused).toMatchObject({ code: 4, err: expect.stringContaining('made the invite is too old') })

    await restartWith(desk, later)
    await untilConnected([desk, attic])
    await attic.expectRuns(desk)
    expect(await attic.cli(['nodes'])).not.toContain('cannot talk')
  },
  TEST_MS,
)
