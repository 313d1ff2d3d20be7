import { type LogIndex, type PeerId, present } from '../base/index.ts'
import { type Configuration, isVoter, votersAndLearners } from './configuration.ts'

interface Placed {
  readonly index: LogIndex
  readonly configuration: Configuration
}

/**
 * Tracks every cluster configuration in the log, from its base on. The newest is in effect. Earlier ones are needed if the newest entry
 * is overwritten, or for a compaction or snapshot at an earlier index.
 */
export class ConfigurationHistory {
  private list: Placed[]
  /** The position in `list` of the newest configuration known to be committed. */
  private committed = 0

  /** @param base the configuration at the base of the log, which is committed. */
  constructor(index: LogIndex, base: Configuration) {
    this.list = [{ index, configuration: base }]
  }

  /** The configuration in effect. */
  get current(): Configuration {
    return this.newest.configuration
  }

  /**
   * The log index of the configuration in effect. If it lies before the base of the log, this is the index of the base;
   * 0 if there is no configuration.
   */
  get currentIndex(): LogIndex {
    return this.newest.index
  }

  /** The configuration in effect at `index`, which must not lie before the base. */
  at(index: LogIndex): Configuration {
    return present(
      this.list.findLast((placed) => placed.index <= index),
      `configuration at ${index}`,
    ).configuration
  }

  /** Records that a configuration entry was appended to the log. */
  append(index: LogIndex, configuration: Configuration): void {
    this.list.push({ index, configuration })
  }

  /** Drops the uncommitted configurations from `index` on, when the log is overwritten from that index. */
  dropFrom(index: LogIndex): void {
    while (this.list.length > this.committed + 1 && this.newest.index >= index) this.list.pop()
  }

  /** Records that everything up to `index` is committed. Returns whether this newly commits a configuration. */
  commitTo(index: LogIndex): boolean {
    const before = this.committed
    while ((this.list[this.committed + 1]?.index ?? Number.POSITIVE_INFINITY) <= index) this.committed++
    return this.committed > before
  }

  /** Records that the log now begins at `index`, which is committed. */
  compactTo(index: LogIndex): void {
    const first = this.list.findLastIndex((placed) => placed.index <= index)
    this.list = this.list.slice(first)
    this.committed -= first
  }

  /** Discards the history and starts from a snapshot's configuration. Called when a snapshot replaces the log. */
  reset(index: LogIndex, configuration: Configuration): void {
    this.list = [{ index, configuration }]
    this.committed = 0
  }

  /**
   * Whether this server may start an election. A voter may until its removal is committed, because it may be the only server with that
   * entry (thesis §4.2.2). Its own vote counts only if it is in the newest configuration.
   */
  mayCampaign(self: PeerId): boolean {
    return this.live.some((placed) => isVoter(placed.configuration, self))
  }

  /**
   * All servers that should get the log. A server that is being removed still gets it until its removal is committed.
   */
  everybody(): ReadonlySet<PeerId> {
    return new Set(this.live.flatMap((placed) => [...votersAndLearners(placed.configuration)]))
  }

  /** The newest committed configuration and those after it. */
  private get live(): readonly Placed[] {
    return this.list.slice(this.committed)
  }

  private get newest(): Placed {
    return present(this.list.at(-1), 'a configuration')
  }
}
