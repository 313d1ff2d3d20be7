/**
 * One of three nodes garbles or repeats a part of everything that it sends outside of Raft (for Raft:
 * `test/raft/nonsense.test.ts`). Every receiver refuses such a message with an error of the registry or handles it.
 * Nothing else is thrown, no node stops, and when the member sends correct messages again, all nodes work. More seeds:
 * `SEEDS=<count>`, from `FROM=<seed>`.
 */
import { expect, test } from 'vitest'
import { CodedError, type PeerId, Random } from '../../src/base/index.ts'
import { Garbler } from './support/garbler.ts'
import { VirtualMesh, type VirtualNode } from './support/virtual-mesh.ts'

const NAMES = ['a', 'b', 'c'] as const
const STEPS = 40
const GARBLED = 0.2
const REPEATED = 0.03
const REPEATABLE_MAX = 300
const FROM = Number(process.env['FROM'] ?? 1)
const seeds = Array.from({ length: Number(process.env['SEEDS'] ?? 5) }, (_, at) => FROM + at)

test.each(seeds)('3 nodes, one says anything: the others refuse it and serve (seed %i)', async (seed) => {
  const random = new Random(seed)
  const mesh = await VirtualMesh.start(NAMES)
  await mesh.time.run(4000)
  const speakWell = speakNonsense(mesh.get(pick(random, NAMES)), random)
  for (let step = 0; step < STEPS; step++) {
    submitAny(mesh, random)
    await mesh.time.run(random.integer(10, 1000))
  }
  speakWell()
  await mesh.time.run(90_000)
  for (const name of NAMES) for (const on of NAMES) await expectServed(mesh, name, on)
  expect(mesh.failures.filter((failure) => !(failure instanceof CodedError))).toEqual([])
})

/** @returns a function that ends it */
function speakNonsense({ transport }: VirtualNode, random: Random): () => void {
  const garbler = new Garbler(random)
  const said: (() => void)[] = []
  const send = transport.send.bind(transport)
  const publish = transport.publish.bind(transport)
  const garbled = (message: Uint8Array): Uint8Array =>
    random.float() < GARBLED ? garbler.garble(message) : message
  transport.send = (peer: PeerId, protocol: string, message: Uint8Array) => {
    if (protocol === 'raft') return send(peer, protocol, message)
    said.push(() => send(peer, protocol, message))
    if (said.length > REPEATABLE_MAX) said.shift()
    if (random.float() < REPEATED) pick(random, said)()
    return send(peer, protocol, garbled(message))
  }
  transport.publish = (message) => publish(garbled(message))
  return () => Object.assign(transport, { send, publish })
}

function submitAny(mesh: VirtualMesh, random: Random): void {
  const { node, time } = mesh.get(pick(random, NAMES))
  const submission = node.submitter.submit({
    argv: random.float() < 0.3 ? ['lines', '20', '50'] : ['sleep', String(random.integer(50, 3000))],
    on: random.float() < 0.6 ? pick(random, NAMES) : undefined,
    cwd: undefined,
    env: {},
    timeoutMs: undefined,
    attached: random.float() < 0.5,
    fallback: random.float() < 0.2 ? 'none' : 'local',
  })
  submission.accepted.catch(() => undefined)
  if (random.float() < 0.2) time.after(random.integer(0, 3000), () => submission.cancel())
}

async function expectServed(mesh: VirtualMesh, name: string, on: string): Promise<void> {
  const { task } = mesh.get(name).node.submitter.submit({
    argv: ['sleep', '10'],
    on,
    cwd: undefined,
    env: {},
    timeoutMs: undefined,
    attached: true,
    fallback: 'none',
  })
  await mesh.time.run(10_000)
  const { state, finalResults } = task.record
  expect([name, on, state, finalResults]).toEqual([name, on, 'completed', 1])
}

function pick<Item>(random: Random, items: readonly Item[]): Item {
  return items[random.integer(0, items.length - 1)] as Item
}
