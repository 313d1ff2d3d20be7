/**
 * Reports machines that do not come back with this one, as after a power cut. Membership never declares a machine dead that it has not
 * seen since the node started, so no rule would fire.
 */

import { z } from 'zod'
import { encode, type Logger } from '../../../base/index.ts'
import type { MemberView } from '../../../membership/index.ts'
import type { EventLog, Scheduler } from '../../../node/index.ts'
import { loadSavedItems, type MetaStore } from '../../../store/index.ts'

const KEY = 'always-on-machines'
/** How long after this node's start the others may still be booting. */
const BOOT_MS = 120_000

interface MissingMachinesInit {
  readonly meta: MetaStore
  readonly logger: Logger
  readonly scheduler: Pick<Scheduler, 'after'>
  readonly events: Pick<EventLog, 'record'>
  readonly members: () => readonly Pick<MemberView, 'peer' | 'nodeId' | 'self' | 'status'>[]
  readonly isLaptop: (node: string) => boolean
}

export class MissingMachines {
  private readonly init: MissingMachinesInit
  /** The peers that never sleep, and were on when this node last knew. */
  private expected: readonly string[]

  constructor(init: MissingMachinesInit) {
    this.init = init
    this.expected = loadSavedItems(init.meta, KEY, z.string(), 'machine that stays on', init.logger)
  }

  start(): void {
    if (this.expected.length > 0) this.init.scheduler.after(BOOT_MS, () => this.report())
  }

  /** Call this when a member has changed. */
  update(): void {
    const { members, isLaptop } = this.init
    const isExpected = ({ peer, nodeId, self, status }: ReturnType<typeof members>[number]): boolean =>
      status === 'unseen'
        ? this.expected.includes(peer)
        : !self && (status === 'alive' || status === 'suspect') && !isLaptop(nodeId)
    this.save(members().flatMap((member) => (isExpected(member) ? member.peer : [])))
  }

  private report(): void {
    const { members, events } = this.init
    const missing = members().filter(
      ({ peer, status }) => status === 'unseen' && this.expected.includes(peer),
    )
    this.save(this.expected.filter((peer) => !missing.some((member) => member.peer === peer)))
    for (const { nodeId: node } of missing)
      events.record({ kind: 'member', type: 'member:dead', node, detail: { was: 'unseen' } })
  }

  private save(expected: readonly string[]): void {
    const { meta, logger } = this.init
    if (expected.join() === this.expected.join()) return
    this.expected = expected
    meta
      .put(KEY, encode(expected))
      .catch((err: unknown) => logger.warn({ err }, 'the machines that stay on could not be saved'))
  }
}
