import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { z } from 'zod'
import { freePorts } from '../../bootstrap/bench/contestant.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import { BEFORE_0_2 } from '../../bootstrap/testbeds/released/releases.ts'
import { nodeId, silentLogger, unixMs } from '../../src/base/index.ts'
import { FEATURES } from '../../src/features/index.ts'
import { joinNode } from '../../src/library/index.ts'
import { issueCredential, SigningKey } from '../../src/node/identity/index.ts'
import { peerIdOfPublicKey } from '../../src/node/identity/signing-key.ts'
import { type EmbeddableNode, startNode } from '../../src/node/start-node.ts'
import { untilConnected } from '../e2e/support/conditions.ts'
import { LegacyProgram } from './support/legacy-program.ts'
import { type Machine, PATIENT } from './support/machine.ts'
import { ReleasedMachines, TODAY } from './support/released-machines.ts'

const STEP_MS = 600_000

const made = z.looseObject({ invite: z.string() })
const nodes = z.array(z.looseObject({ nodeId: z.string(), peerId: z.string() }))

describe.each(BEFORE_0_2)('a mesh of version $version gets own keys', (release) => {
  let released: ReleasedMachines
  /** The first three vote. */
  let all: readonly Machine[]
  /** It never has a vote. */
  let nas: Machine
  let stolen: Uint8Array
  let member: EmbeddableNode | undefined

  const keyFile = ({ dataDir }: Machine): string => join(dataDir, 'scope-root.key')
  const holders = (): readonly string[] =>
    all.filter((machine) => existsSync(keyFile(machine))).map(({ name }) => name)

  beforeAll(async () => {
    released = await ReleasedMachines.of(release)
    // A node that is cut off cannot tell the others a new port.
    const ports = await freePorts(4)
    const [a, b, c, d] = ['a', 'b', 'c', 'nas'].map((name, at) =>
      released.add(name, released.program, ports[at]),
    ) as [Machine, Machine, Machine, Machine]
    await formMesh(a, [b, c], () => undefined)
    await d.join(a)
    await d.up()
    nas = d
    all = [a, b, c, d]
    stolen = Uint8Array.from(readFileSync(keyFile(a)))
  }, STEP_MS)

  afterAll(async () => {
    await member?.stop()
    await released?.end()
  }, STEP_MS)

  it(
    '4 real nodes, one voter behind: it catches up from a migrated log, and each node deletes the root key at its upgrade',
    async () => {
      const [a, b, c] = all as [Machine, Machine, Machine]
      const upgrade = async (machine: Machine): Promise<void> => {
        await machine.end('SIGKILL')
        machine.install(TODAY)
        await machine.up()
        expect(holders()).not.toContain(machine.name)
      }
      await expect.poll(holders, PATIENT).toEqual(['a', 'b', 'c'])
      await c.end('SIGKILL')
      await a.expectRuns(b)
      const legacy = await LegacyProgram.join(a, [a, c])
      try {
        for (const machine of [c, a]) await upgrade(machine)
        await legacy.expectKnown()
      } finally {
        await legacy.end()
      }
      for (const machine of [b, nas]) await upgrade(machine)
      await untilConnected(all, 4)
      expect((await nas.status()).authority.voters.toSorted()).toEqual(['a', 'b', 'c'])
    },
    STEP_MS,
  )

  it(
    'a node that never had a vote admits a machine, which every node accepts',
    async () => {
      const { invite } = await nas.json(made, ['invite'])
      expect(invite).toMatch(/^populi2\./)
      await expect(released.add('late').cli(['join', '-'], invite)).rejects.toThrow('it has format 2')
      const dataDir = join(released.folder, 'box')
      await joinNode({ dataDir, invite, nodeId: 'box' })
      const settings = { peerPort: 0, facadePort: 0 }
      member = await startNode({
        features: FEATURES,
        dataDir,
        flags: settings,
        program: { functions: {}, logger: silentLogger },
      })
      await untilConnected(all, 5)
    },
    STEP_MS,
  )

  it(
    'the leader admits no machine that the former root key has signed, even for an admin',
    async () => {
      const { node } = member ?? expect.unreachable('the member runs')
      const peer = peerIdOfPublicKey(SigningKey.generate().publicKey)
      const fields = {
        peerId: peer,
        nodeId: nodeId('ghost'),
        roles: ['mesh' as const],
        nowUnixMs: Date.now(),
      }
      const signed = issueCredential(SigningKey.fromSeed(stolen), fields)
      const entry = { peer, nodeId: fields.nodeId, ...signed, addresses: [] }
      const inviteId = 'ghost'
      const expiresUnixMs = unixMs(Date.now() + 60_000)
      const derivedKey = new Uint8Array(32)
      const admits = { role: 'admin' as const }
      await node.client.execute(
        { type: 'invite.create', inviteId, derivedKey, expiresUnixMs, admits },
        10_000,
      )
      await expect(
        node.client.execute({ type: 'roster.admit', inviteId, entry }, 10_000),
      ).rejects.toMatchObject({ code: 'credential.invalid' })
      for (const machine of all)
        expect((await machine.json(nodes, ['nodes'])).map(({ nodeId: name }) => name)).not.toContain('ghost')
    },
    STEP_MS,
  )
})
