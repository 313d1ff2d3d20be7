/** Joins real nodes on this machine into a mesh. */
import { z } from 'zod'
import { CliFailure, type DemoNode, type Status } from './demo-node.ts'

export type Say = (line: string) => void

const POLL_MS = 200
const READY_WITHIN_MS = 120_000
const invite = z.looseObject({ invite: z.string() })

export async function enrol(member: DemoNode, node: DemoNode): Promise<void> {
  const made = await member.json(invite, ['invite'])
  // The invite is passed on standard input, because it is a secret, and other users of a machine can see arguments.
  await node.cli(['join', '-', '--node-id', node.name], made.invite)
}

/**
 * Enrols `others` with real invites, starts all nodes, and waits until they know each other and enough of them vote.
 *
 * @param signal stops the function before the next step when it aborts.
 * @param voting how many of them vote in the end. By default, the largest odd number.
 */
export async function formMesh(
  founder: DemoNode,
  others: readonly DemoNode[],
  say: Say,
  signal?: AbortSignal,
  voting: number = others.length + 1 - (others.length % 2),
): Promise<string> {
  await founder.cli(['init', '--node-id', founder.name])
  await founder.up()
  say(`${founder.name} founded a mesh and is up`)
  for (const node of others) {
    await enrol(founder, node)
    signal?.throwIfAborted()
    await node.up()
    say(`${node.name} joined with an invite of its own and is up`)
  }
  const size = others.length + 1
  const isFormed = ({ authority, members }: Status): boolean =>
    Boolean(authority.leader) && authority.voters.length === voting && members.alive === size
  const until = Date.now() + READY_WITHIN_MS
  for (;;) {
    signal?.throwIfAborted()
    const status = await founder.status()
    const { leader, voters } = status.authority
    if (
      leader &&
      isFormed(status) &&
      (await Promise.all(others.map((node) => node.status()))).every(isFormed)
    ) {
      say(`${leader} leads the lease authority; ${voters.length} nodes vote`)
      return leader
    }
    if (Date.now() > until)
      throw new CliFailure(`only ${voters.length} nodes vote after ${READY_WITHIN_MS} ms`)
    await new Promise((resolve) => setTimeout(resolve, POLL_MS))
  }
}
