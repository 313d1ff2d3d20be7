/** A program that uses the older HTTP contract. It joins before an upgrade and stays the same. */
import { expect, vi } from 'vitest'
import { becomes } from '../../../bootstrap/drill/waiting.ts'
import { HttpClient } from '../../../bootstrap/testbeds/legacy/http-client.ts'
import { joining, LegacyClient } from '../../../bootstrap/testbeds/legacy/legacy-client.ts'
import { type Machine, PATIENT } from './machine.ts'

const NAME = 'printer'
const QUARANTINED = 'scanner'
const RENEW_EVERY_MS = 1000

export class LegacyProgram {
  private readonly machines: readonly Machine[]
  private readonly leaseId: string
  private readonly renewing: Promise<void>
  private isOver = false

  private constructor(machines: readonly Machine[], leaseId: string) {
    this.machines = machines
    this.leaseId = leaseId
    this.renewing = this.renewUntilEnd()
  }

  /** Joins at one machine, sends a message and takes a lease there. From then on it renews the lease at each machine in turn. */
  static async join(at: Machine, machines: readonly Machine[]): Promise<LegacyProgram> {
    const { lease_id: leaseId } = await ask(at, async (client) => {
      await client.join(joining(NAME))
      await client.join(joining(QUARANTINED))
      await client.quarantine(QUARANTINED, true)
      await client.relay({
        sender_agent_id: '1',
        receiver_agent_id: '2',
        message_type: 'note',
        payload: 'kept',
      })
      return client.grant('paper tray', NAME)
    })
    return new LegacyProgram(machines, leaseId)
  }

  /** Checks that every machine still knows the node, its lease, the message and the quarantine. */
  async expectKnown(): Promise<void> {
    for (const machine of this.machines)
      await vi.waitFor(
        () =>
          ask(machine, async (client) => {
            const { nodes } = await client.listNodes()
            expect(nodes).toContainEqual(expect.objectContaining({ id: NAME }))
            expect(nodes).toContainEqual(expect.objectContaining({ id: QUARANTINED, quarantined: true }))
            expect(await client.inbox('2')).toMatchObject([{ payload: 'kept' }])
            expect(await client.leases()).toContainEqual(
              expect.objectContaining({ lease_id: this.leaseId, holder_node_id: NAME }),
            )
          }),
        PATIENT,
      )
  }

  async end(): Promise<void> {
    this.isOver = true
    await this.renewing
  }

  private async renewUntilEnd(): Promise<void> {
    for (let turn = 0; !(await becomes(() => this.isOver, RENEW_EVERY_MS)); turn++) {
      const machine = this.machines[turn % this.machines.length]
      // A machine that is being restarted does not answer. The next turn asks the next machine.
      if (machine !== undefined)
        await ask(machine, (client) => client.renew(this.leaseId, NAME)).catch(() => undefined)
    }
  }
}

async function ask<Answer>(
  { facadeUrl }: Machine,
  question: (client: LegacyClient) => Promise<Answer>,
): Promise<Answer> {
  const http = new HttpClient(facadeUrl)
  try {
    return await question(new LegacyClient((what) => http.send(what)))
  } finally {
    http.close()
  }
}
