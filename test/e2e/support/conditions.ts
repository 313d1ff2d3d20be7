/** The conditions for which tests of real nodes wait. Gossip reaches each node at another time, so those about the mesh ask all nodes. */
import { readdir, readFile } from 'node:fs/promises'
import { expect, vi } from 'vitest'
import { controlClient } from '../../../bootstrap/testbeds/control-client.ts'
import type { DemoNode } from '../../../bootstrap/testbeds/demo-node.ts'

/**
 * The timeout only decides when a hanging test is reported, because a node takes up to a minute to start on a busy machine.
 */
export const PATIENT = { timeout: 120_000, interval: 200 }

async function untilEach(
  nodes: readonly DemoNode[],
  check: (node: DemoNode) => Promise<void>,
): Promise<void> {
  await vi.waitFor(() => Promise.all(nodes.map(check)), PATIENT)
}

/** Each node sees this many members alive, has the record in which each says what it offers, and is connected to the other `nodes`. */
export const untilConnected = (nodes: readonly DemoNode[], count = nodes.length) =>
  untilEach(nodes, async ({ dataDir, name }) => {
    const alive = (await controlClient(dataDir).nodes()).filter(({ status }) => status === 'alive')
    expect(alive, `alive for ${name}`).toMatchObject(Array(count).fill({ version: expect.any(String) }))
    // Gossip can tell of a member before there is a connection to it.
    const others = alive.filter(({ self, nodeId }) => !self && nodes.some((node) => node.name === nodeId))
    expect(
      others.filter(({ link }) => link?.path === undefined),
      `not connected to ${name}`,
    ).toEqual([])
  })

/** Each node shows these fields for the member in `populi nodes --json`. */
export const untilAllSee = (nodes: readonly DemoNode[], member: string, fields: object) =>
  untilEach(nodes, async ({ dataDir, name }) => {
    const seen = (await controlClient(dataDir).nodes()).find(({ nodeId }) => nodeId === member)
    expect(seen, `${member} for ${name}`).toMatchObject(fields)
  })

/** Each node knows a leader, or the named one. */
export const untilLeader = (nodes: readonly DemoNode[], leader: string = expect.any(String)) =>
  untilEach(nodes, async (node) => expect((await node.status()).authority).toMatchObject({ leader }))

/** `populi task --json` shows these fields. */
export const untilTask = (node: DemoNode, task: string, fields: object) =>
  untilEach([node], async () =>
    expect(JSON.parse(await node.cli(['task', task, '--json']))).toMatchObject(fields),
  )

/** The node executes nothing. */
export const untilIdle = (node: DemoNode) =>
  untilEach([node], async () => expect(await node.status()).toMatchObject({ runningHere: 0 }))

/** No process of the task is left. */
export const untilTerminated = (taskId: string) =>
  vi.waitFor(async () => expect(await processesOf(taskId)).toEqual([]), PATIENT)

/** Processes of this machine whose environment names the task. */
export async function processesOf(taskId: string): Promise<number[]> {
  const found: number[] = []
  for (const name of await readdir('/proc')) {
    if (!/^\d+$/.test(name)) continue
    const environ = await readFile(`/proc/${name}/environ`, 'utf8').catch(() => '')
    if (environ.split('\0').includes(`POPULI_TASK_ID=${taskId}`)) found.push(Number(name))
  }
  return found
}
