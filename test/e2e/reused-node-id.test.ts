import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { z } from 'zod'
import { PATIENT } from './support/conditions.ts'
import { ran, TestMesh } from './support/mesh.ts'

const nodes = z.array(
  z.looseObject({ nodeId: z.string(), status: z.string(), orders: z.looseObject({ retired: z.boolean() }) }),
)
const invite = z.looseObject({ invite: z.string() })

describe('3 real nodes, of which one has lost its disk', () => {
  let mesh: TestMesh

  beforeAll(async () => {
    mesh = await TestMesh.form(['a', 'b', 'c'])
  })

  afterAll(() => mesh.end())

  it('its node id is free for a successor after it was retired, and orders against the old node do not apply', async () => {
    const [a, b] = [mesh.get('a'), mesh.get('b')]
    await mesh.get('c').end('SIGKILL')
    const successor = mesh.fresh('successor')
    const join = async () => {
      const { invite: text } = await a.json(invite, ['invite'])
      return successor.cli(['join', '-', '--node-id', 'c'], text)
    }
    await expect(join()).rejects.toThrow('`populi admin retire c --yes` frees its node id')
    await a.cli(['admin', 'retire', 'c', '--yes'])
    await join()
    await successor.up()
    try {
      const expected = [
        { nodeId: 'a', status: 'alive', orders: { retired: false } },
        { nodeId: 'b', status: 'alive', orders: { retired: false } },
        { nodeId: 'c', status: 'alive', orders: { retired: false } },
        { nodeId: 'c-old', orders: { retired: true } },
      ]
      const isAgreed = (node: typeof a) => async () => {
        const list = await node.json(nodes, ['nodes'])
        expect(list.toSorted((left, right) => (left.nodeId < right.nodeId ? -1 : 1))).toMatchObject(expected)
      }
      for (const node of [a, b, successor]) await vi.waitFor(isAgreed(node), PATIENT)
      expect((await ran(b, 'c', ['true'])).task).toMatchObject({ state: 'completed', node: 'c' })
      expect((await ran(successor, 'b', ['true'])).task).toMatchObject({ state: 'completed', node: 'b' })
      // Reads the state from disk after a restart.
      await b.end('SIGKILL')
      await b.up()
      await vi.waitFor(isAgreed(b), PATIENT)
    } finally {
      await successor.end('SIGKILL')
    }
  })
})
