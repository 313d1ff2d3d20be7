/**
 * The log of one server in memory, beginning where it was last cut. It always holds that
 *
 *     base ≤ applied ≤ handed out ≤ min(commit, persisted)      persisted ≤ being written ≤ last
 *
 * except while a snapshot is being installed: then the base is already that of the snapshot, ahead of the entries that
 * were handed out. The commit index may be ahead of the persisted one, because a leader may report that a quorum has an
 * entry which this server is still writing. Entries lie in one array, contiguous from `base + 1`, so every access is
 * index arithmetic and an append costs O(1).
 */
import { assert, type LogIndex, logIndex, present, type Term } from '../base/index.ts'
import type { Entry, EntryKind } from './entry.ts'
import type { LogBase } from './log-base.ts'

/** The size of an entry beyond its data, in memory and on the wire: index, term, kind, framing. Rounded up. */
const ENTRY_OVERHEAD_BYTES = 32

export function entryBytes(data: Uint8Array): number {
  return data.byteLength + ENTRY_OVERHEAD_BYTES
}

export class RaftLog {
  private readonly entries: Entry[]
  private base: LogBase
  private commit: number
  private persisted: number
  /** The last index of the in-flight write that has not been overwritten since; equals `persisted` when no write is in flight. */
  private writing: number
  private handedOut: number
  private applied: number
  /** The total size of the retained entries up to `applied`. `laterBytes` is the size of the entries after that index. */
  private appliedBytes = 0
  private laterBytes = 0

  /**
   * @param entries contiguous from the base, and already on the disk.
   * @param applied the last index whose effects the state machine has.
   */
  constructor(base: LogBase, entries: readonly Entry[], commit: LogIndex, applied: LogIndex) {
    this.base = base
    this.entries = [...entries]
    this.commit = commit
    this.persisted = this.lastIndex
    this.writing = this.persisted
    this.handedOut = applied
    this.applied = applied
    for (const { index, data } of entries) {
      if (index <= applied) this.appliedBytes += entryBytes(data)
      else this.laterBytes += entryBytes(data)
    }
  }

  get baseIndex(): LogIndex {
    return this.base.index
  }

  get lastIndex(): LogIndex {
    return logIndex(this.base.index + this.entries.length)
  }

  get lastTerm(): Term {
    return this.entries.at(-1)?.term ?? this.base.term
  }

  get commitIndex(): LogIndex {
    return logIndex(this.commit)
  }

  get persistedIndex(): LogIndex {
    return logIndex(this.persisted)
  }

  get appliedIndex(): LogIndex {
    return logIndex(this.applied)
  }

  get handedOutIndex(): LogIndex {
    return logIndex(this.handedOut)
  }

  /** Bytes of the entries that are not applied. They grow when the group cannot commit. */
  get unappliedBytes(): number {
    return this.laterBytes
  }

  /** The term of the entry at `index`, or `undefined` if the log does not have it. Also works for the base index. */
  termAt(index: number): Term | undefined {
    return index === this.base.index ? this.base.term : this.entries[index - this.base.index - 1]?.term
  }

  entryAt(index: number): Entry {
    return present(this.entries[index - this.base.index - 1], `entry ${index}`)
  }

  /** §5.4.1: whether a log that ends at `lastIndex` and `lastTerm` is at least as up-to-date as ours. */
  isUpToDate(lastIndex: LogIndex, lastTerm: Term): boolean {
    return lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.lastIndex)
  }

  /** Appends an entry at the leader, which never replaces its own entries (§5.3, Leader Append-Only). */
  append(entryTerm: Term, kind: EntryKind, data: Uint8Array): Entry {
    const entry: Entry = { index: logIndex(this.lastIndex + 1), term: entryTerm, kind, data }
    this.push(entry)
    return entry
  }

  /** A leader's entries from `first` on, at least one, up to about `bytesMax`. */
  slice(first: LogIndex, bytesMax: number): readonly Entry[] {
    return this.page(first, this.lastIndex, bytesMax)
  }

  /** Drops the leading `entries` that this log already has, and returns the rest, from the first missing or conflicting one. */
  missing(entries: readonly Entry[]): readonly Entry[] {
    const at = entries.findIndex((entry) => this.termAt(entry.index) !== entry.term)
    return at === -1 ? [] : entries.slice(at)
  }

  /**
   * Replaces all entries from the first of `entries` on. The caller has refused requests that would replace a committed
   * entry.
   */
  replaceFrom(entries: readonly Entry[]): void {
    const keep = present(entries[0], 'first entry').index - 1
    assert(keep >= this.commit, 'a committed entry is never replaced')
    assert(keep <= this.lastIndex, 'the log has no gaps')
    while (this.lastIndex > keep)
      this.laterBytes -= entryBytes(present(this.entries.pop(), 'last entry').data)
    for (const entry of entries) this.push(entry)
    // Entries after `keep` no longer count as persisted or being written, even if one with the same index and term returns later (the ABA case).
    this.persisted = Math.min(this.persisted, keep)
    this.writing = Math.min(this.writing, keep)
  }

  /**
   * Finds the last index up to `index` whose term is at most `otherTerm`; beyond it, the two logs cannot match. Uses binary search, since
   * terms never decrease. An index before the base is returned unchanged, as those terms are unknown.
   */
  lastNotAfter(index: LogIndex, otherTerm: Term): LogIndex {
    let low: number = this.base.index
    let high = Math.min(index, this.lastIndex)
    if (high < low) return index
    while (low < high) {
      const middle = Math.ceil((low + high) / 2)
      if (present(this.termAt(middle), 'term inside the log') <= otherTerm) low = middle
      else high = middle - 1
    }
    return logIndex(low)
  }

  commitTo(index: number): void {
    assert(index >= this.commit, 'the commit index never falls')
    assert(index <= this.lastIndex, 'only what the log has can be committed')
    this.commit = index
  }

  get hasUnpersisted(): boolean {
    return this.writing < this.lastIndex
  }

  /** Starts a write of all entries that are not on the disk. */
  beginWrite(): readonly Entry[] {
    const from = this.writing - this.base.index
    this.writing = this.lastIndex
    return this.entries.slice(from)
  }

  /** Marks the entries of the completed write as persisted, except those that were overwritten while it ran. */
  finishWrite(): void {
    this.persisted = this.writing
  }

  /** Whether the driver has entries that it has not applied yet. */
  get isApplying(): boolean {
    return this.applied < this.handedOut
  }

  get hasCommittedToHandOut(): boolean {
    return (
      !this.isApplying &&
      this.handedOut >= this.base.index &&
      this.handedOut < Math.min(this.commit, this.persisted)
    )
  }

  /** The next committed and persisted entries. Each entry is returned once. */
  handOutCommitted(bytesMax: number): readonly Entry[] {
    if (!this.hasCommittedToHandOut) return []
    const page = this.page(this.handedOut + 1, Math.min(this.commit, this.persisted), bytesMax)
    this.handedOut += page.length
    return page
  }

  /** Records that the driver has applied the committed entries up to `index`. */
  applyTo(index: LogIndex): void {
    assert(index > this.applied && index <= this.handedOut, 'only what was handed out can be applied, once')
    // A snapshot may have replaced entries that were being applied.
    for (let at = Math.max(this.applied, this.base.index) + 1; at <= index; at++) {
      const bytes = entryBytes(this.entryAt(at).data)
      this.laterBytes -= bytes
      this.appliedBytes += bytes
    }
    this.applied = index
  }

  /** The index to compact to, so that the applied entries shrink to half of both limits. `undefined` while they are within both limits. */
  cutIndex(entriesMax: number, bytesMax: number): LogIndex | undefined {
    const isWithin = this.applied - this.base.index <= entriesMax && this.appliedBytes <= bytesMax
    if (isWithin || this.applied <= this.base.index) return undefined
    let index: number = this.base.index
    let bytes = this.appliedBytes
    while (this.applied - index > entriesMax / 2 || bytes > bytesMax / 2)
      bytes -= entryBytes(this.entryAt(++index).data)
    return logIndex(index)
  }

  /** Compacts the log by dropping all entries up to `base.index`. They must already be applied. */
  cutTo(base: LogBase): void {
    assert(base.index > this.base.index && base.index <= this.applied, 'only what is applied is cut off')
    for (const { data } of this.entries.splice(0, base.index - this.base.index))
      this.appliedBytes -= entryBytes(data)
    this.base = base
  }

  /** Discards the whole log for a snapshot. No committed entries are returned to the driver until `installed()` is called. */
  reset(base: LogBase): void {
    assert(base.index > this.commit, 'a snapshot of what is committed here is of no use')
    this.entries.length = 0
    this.appliedBytes = 0
    this.laterBytes = 0
    this.base = base
    this.commit = base.index
    this.persisted = base.index
    this.writing = base.index
  }

  /** Called when the state machine has loaded the snapshot. */
  installed(): void {
    assert(!this.isApplying, 'a snapshot is installed while nothing is being applied')
    this.handedOut = this.base.index
    this.applied = this.base.index
  }

  private push(entry: Entry): void {
    // The data may be a view of a pooled buffer of 64 KiB, which the entry would keep alive until the log is compacted.
    this.entries.push({ ...entry, data: new Uint8Array(entry.data) })
    this.laterBytes += entryBytes(entry.data)
  }

  private page(first: number, last: number, bytesMax: number): readonly Entry[] {
    let end = first
    let bytes = 0
    for (; end <= last; end++) {
      bytes += entryBytes(this.entryAt(end).data)
      if (bytes > bytesMax && end > first) break
    }
    return this.entries.slice(first - this.base.index - 1, end - this.base.index - 1)
  }
}
