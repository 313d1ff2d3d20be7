/** The folders of this node's tasks, as they were when the tasks were submitted. */
import { join } from 'node:path'
import { LIMITS } from '../../../../base/index.ts'
import { type Entry, encodeManifest, haveSameStamps } from '../../core/index.ts'
import { statIfExists } from '../disk.ts'
import { type KeptTree, KeptTrees } from '../kept-trees.ts'
import type { ScanRequest, ScanSummary } from '../operations.ts'
import type { SentEntry } from '../placing/versions.ts'
import { EarlierResults } from '../scan/earlier-results.ts'
import { gitViewOf } from '../scan/git-view.ts'
import { scanFolder } from '../scan/scan.ts'
import { sha256 } from '../transfer/blocks.ts'
import { ServedTree, type TreeSource } from '../transfer/served-tree.ts'
import type { About } from '../transfer/wire.ts'
import { fileEntry, sizeOf } from '../walk.ts'
import { type PlacedResults, stampsAt } from './placed-results.ts'
import { Snapshots } from './snapshots.ts'

/** An upload that begins this soon after the scan does not examine the files again. If it fails, the next try does. */
const JUST_SEEN_MS = 250

export class SentFolders {
  readonly snapshots: Snapshots
  private readonly trees: KeptTrees
  private readonly results: PlacedResults
  private justSeen: { readonly task: string; readonly untilMs: number } | undefined

  /** @param folder `files` in the data directory. */
  constructor(folder: string, results: PlacedResults) {
    this.trees = new KeptTrees(join(folder, 'sent'))
    this.snapshots = new Snapshots(join(folder, 'snapshots'))
    this.results = results
  }

  /** @param known what git would say, for a folder that it cannot be asked about. */
  async look(request: ScanRequest, known?: Awaited<ReturnType<typeof gitViewOf>>): Promise<ScanSummary> {
    const { task, folder, also, alsoIfThere, keep = [], after = [], start } = request
    const { view, state } = known ?? (await gitViewOf(folder))
    const results = new EarlierResults(this.results.of(folder), after)
    const seen = scanFolder(folder, also, { alsoIfThere, keep, results, git: view })
    const taken = request.isDryRun ? undefined : this.snapshots.take(task, folder, seen.entries)
    const { entries = seen.entries, manifest, live } = taken ?? {}
    const git = await state
    const about = { keep: [...keep], ...(git && { git }) }
    const origins = results.originsOf(entries)
    this.trees.keep(task, { folder, entries, about, origins, deleted: [], hashes: new Map() }, manifest)
    this.justSeen = { task, untilMs: performance.now() + JUST_SEEN_MS }
    const uploaded = entries.filter((entry) => !isOptional(entry))
    const unsaved = sizeOf(
      live === undefined ? uploaded : entriesAt(entries, live).filter((entry) => !isOptional(entry)),
    )
    return {
      ...{ ...sizeOf(uploaded), leftOut: seen.leftOut },
      ...(git && { git }),
      ...(unsaved.files > 0 && { unsaved }),
      ...(start !== undefined && { hasStart: entries.some(({ path }) => path === start) }),
    }
  }

  /** Gives a task the folder of another one. */
  share(task: string, other: string): null {
    this.trees.keep(task, { ...this.trees.get(other), hashes: new Map() })
    this.snapshots.share(task, other)
    return null
  }

  /** @throws CodedError `files.forgotten` */
  source(task: string): TreeSource {
    this.trees.get(task)
    return (version) => {
      const snapshot = this.snapshots.of(task)
      const isCurrent = this.justSeen?.task === task && performance.now() < this.justSeen.untilMs
      this.justSeen = undefined
      const kept = isCurrent ? this.trees.get(task) : this.refreshed(task, snapshot?.live)
      const isPlain = kept.origins === undefined
      const entries = isPlain
        ? kept.entries
        : toldEntries(kept).filter((entry) => version > 1 || !isOptional(entry))
      return new ServedTree({
        ...{ ...kept, entries, manifest: isPlain ? kept.manifest : undefined },
        ...{ tolerates: 'changes', packed: snapshot?.packed },
        keep: () => this.trees.keep(task, kept),
      })
    }
  }

  /**
   * The versions that a command has seen, by their paths.
   * @param about what came with its results. A worker of version 0.2 says nothing.
   */
  seenBy(task: string, about: About | undefined): Map<string, SentEntry> {
    const kept = this.trees.find(task)
    if (kept === undefined) return new Map()
    const hash = (): string =>
      sha256(kept.origins === undefined ? kept.manifest : encodeManifest(toldEntries(kept))).toString('hex')
    // A later attempt has got another state of the folder.
    if (about?.basis !== undefined && about.basis !== hash()) return new Map()
    const unseen = new Set(about?.unseen)
    const seen = kept.entries.filter(
      (entry) => !isOptional(entry) || (about?.basis !== undefined && !unseen.has(entry.path)),
    )
    return new Map(
      seen.map((entry) => {
        const sha256 = kept.hashes.get(entry.path)
        return [entry.path, sha256 === undefined ? entry : { ...entry, sha256 }]
      }),
    )
  }

  forget(task: string): void {
    this.trees.forget(task)
    this.snapshots.forget(task)
  }

  /** Files that are not in the snapshot go as they are now. @param live absent: there is no snapshot. */
  private refreshed(task: string, live: readonly string[] | undefined): KeptTree {
    const kept = this.trees.get(task)
    if (live?.length === 0) return kept
    const paths = live && new Set(live)
    const origins = kept.origins && new Float64Array(kept.origins.slice().buffer)
    const newer: string[] = []
    const rows = kept.entries.flatMap((entry, at): { entry: Entry; origin: readonly number[] }[] => {
      const same = [{ entry, origin: [...(origins?.subarray(4 * at, 4 * at + 4) ?? [])] }]
      if (entry.kind !== 'file' || paths?.has(entry.path) === false) return same
      const now = statIfExists(`${kept.folder}/${entry.path}`)
      if (now !== undefined && haveSameStamps(now, entry)) return same
      newer.push(entry.path)
      kept.hashes.delete(entry.path)
      if (now?.isFile() !== true || entry.isOptional) return []
      return [{ entry: fileEntry(now, entry.path, Date.now()), origin: [0, 0, 0, 0] }]
    })
    if (newer.length === 0) return kept
    const named = [...new Set([...(kept.about?.newer ?? []), ...newer])].slice(0, LIMITS.namedPathsMax)
    return this.trees.keep(task, {
      ...{ ...kept, entries: rows.map(({ entry }) => entry), about: { ...kept.about, newer: named } },
      origins: origins && new Uint8Array(Float64Array.from(rows.flatMap(({ origin }) => origin)).buffer),
    })
  }
}

/** @param paths in the order of the entries. */
function entriesAt(entries: readonly Entry[], paths: readonly string[]): Entry[] {
  let next = 0
  return entries.filter(({ path }) => path === paths[next] && ++next > 0)
}

const isOptional = (entry: Entry): boolean => entry.kind === 'file' && entry.isOptional === true

/** A result has the stamps from the worker that made it, which then recognises it without reading it. */
function toldEntries({ entries, origins = new Uint8Array() }: KeptTree): Entry[] {
  const numbers = new Float64Array(origins.slice().buffer)
  return entries.map((entry, at) => {
    const origin = stampsAt(numbers, 4 * at)
    return entry.kind === 'file' && origin.ino !== 0 ? { ...entry, ...origin } : entry
  })
}
