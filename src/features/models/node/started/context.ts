/** The parts of the node that only the servers of `[models.start]` and their helpers use. */

import type { PeerId } from '../../../../base/index.ts'
import { readCommandDefaults } from '../../../../exec/index.ts'
import { type Client, CORE_CALLS, type CoreClient } from '../../../../node/control/index.ts'
import type { Host } from '../../../../node/index.ts'
import { FILES_CALLS } from '../../../files/spec.ts'
import { FORWARD_CALLS } from '../../../forward/spec.ts'

export interface StartContext {
  readonly runTask: CoreClient['run']
  readonly plan: CoreClient['plan']
  readonly forward: Client<typeof FORWARD_CALLS>['forward']
  readonly copy: Client<typeof FILES_CALLS>['copy']
  /** The folder in which the servers of this machine start. */
  readonly folder: () => string
  readonly memory: () => { readonly totalMib: number; readonly freeMib: number }
  /** How many times a peer has disconnected. Each disconnect also ends all forwarded connections to it. */
  readonly disconnectsOf: (peer: PeerId) => number
  /** Finds a guest (sandboxed submitter) other than `asker`. Its tasks could escape their sandbox through a helper's port. */
  readonly guestBeside: (asker: PeerId) => PeerId | undefined
  /** A task of another node that runs on this machine. */
  readonly taskOf: (submitter: PeerId, taskId: string) => { end(): Promise<void> } | undefined
}

export function createStartContext({
  control,
  core,
  node,
  network,
  hooks,
  meter,
  config,
}: Host): StartContext {
  const disconnects = new Map<PeerId, number>()
  const disconnectsOf = (peer: PeerId): number => disconnects.get(peer) ?? 0
  network.onPeer(({ type, peer }) => {
    if (type === 'disconnected') disconnects.set(peer, disconnectsOf(peer) + 1)
  })
  const client = control.as('node', { plan: CORE_CALLS.plan, ...FORWARD_CALLS, copy: FILES_CALLS.copy })
  return {
    ...client,
    disconnectsOf,
    runTask: (...task) => core.run(...task),
    folder: () => {
      const { cwd, home } = readCommandDefaults({ env: config.commandsEnv, cwd: config.commandsCwd })
      return cwd ?? home ?? '.'
    },
    memory: () => ({ totalMib: meter.total.memoryMib, freeMib: meter.availableMib() }),
    guestBeside: (asker) =>
      hooks
        .one('guests')
        ?.list()
        .find((guest) => guest !== asker),
    taskOf: (submitter, taskId) => {
      const attempt = [...node.worker.attemptTable.live].find(
        ({ task }) => task.submitter === submitter && String(task.record.taskId) === taskId,
      )
      return attempt && { end: () => attempt.shutDown('submitter-lost') }
    },
  }
}
