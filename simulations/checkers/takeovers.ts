/**
 * The logs of a run. The first one begins with the mesh, and each takeover begins another (ADR 0050). Its first index and its
 * first term are the same number, which is higher than all of the logs before it. So an index or a term tells to which log
 * it belongs. This is a model for several checkers and no checker itself.
 *
 * Several logs may live at the same time, because an expelled machine goes on with the old one, and so does a machine that
 * the command could not reach. The leader of the new log does not know what these machines do, so P1 is waived for them. They
 * may belong to the owner, because a thief can take over, too.
 */
import type { LogIndex, PeerId } from '../../src/base/index.ts'
import type { Observation, Observer } from '../observation.ts'

interface Takeover {
  readonly node: PeerId
  readonly index: LogIndex
  readonly expelled: readonly PeerId[]
  /** Machines that could not be reached, and may obey the old voters. `undefined`: the node has not recorded them yet. */
  silent: readonly PeerId[] | undefined
}

export class Takeovers implements Observer {
  /** In the order of their logs. */
  private readonly all: Takeover[] = []
  private readonly logs = new Map<PeerId, number>()
  private readonly changedAtMs = new Map<PeerId, number>()

  /** Whether a node that takes over has not recorded yet for which machines P1 is waived. */
  get isBeginning(): boolean {
    return this.all.some(({ silent }) => silent === undefined)
  }

  /** The first index of the newest log that has begun, and 0 for the first log. */
  get newestLog(): number {
    return this.all.at(-1)?.index ?? 0
  }

  /** The first index of the log to which an index or a term belongs, and 0 for the first log. */
  logOf(indexOrTerm: number): number {
    return this.all.findLast(({ index }) => index <= indexOrTerm)?.index ?? 0
  }

  /** The first index of the log on the node's disk. */
  logAt(node: PeerId): number {
    return this.logs.get(node) ?? 0
  }

  /** When the node began to follow the log on its disk. */
  changedLogAtMs(node: PeerId): number {
    return this.changedAtMs.get(node) ?? 0
  }

  /** Whether a node may still execute something under the log `log` after a later log has given it to another one. */
  isWaived(node: PeerId, log: number): boolean {
    return this.all.some(
      ({ index, expelled, silent }) =>
        index > log && (expelled.includes(node) || silent?.includes(node) !== false),
    )
  }

  observe(observation: Observation): void {
    switch (observation.type) {
      case 'took-over':
        this.all.push({ ...observation, silent: undefined })
        this.all.sort((one, other) => one.index - other.index)
        return
      case 'takeover-waived': {
        const takeover = this.all.findLast(({ node }) => node === observation.node)
        if (takeover !== undefined) takeover.silent = observation.silent
        return
      }
      case 'life-ended':
        // It may have died before anybody followed the new log, and never records more.
        for (const takeover of this.all) if (takeover.node === observation.node) takeover.silent ??= []
        return
      case 'life-began':
        this.logs.set(observation.node, this.logOf(observation.log.base.index))
        return
      case 'snapshot-installed':
        if (this.logOf(observation.base.index) !== this.logAt(observation.node))
          this.changedAtMs.set(observation.node, observation.atMs)
        this.logs.set(observation.node, this.logOf(observation.base.index))
        return
      default:
        return
    }
  }
}
