/** Recognises the results of earlier commands during a folder scan. They are uploaded despite ignore rules, as a local command would see them. */
import type { Stats } from 'node:fs'
import { includesTask, LIMITS, type TaskRanges } from '../../../../base/index.ts'
import {
  ancestorFoldersOf,
  type Entry,
  type FileEntry,
  pickSmallestWithinBudget,
  type UploadExclusionReason,
} from '../../core/index.ts'
import {
  isEqualToResult,
  isUneditedResult,
  type PlacedResultsByPath,
  withWorkerFileStamps,
} from '../store/placed-results.ts'
import type { LeftOutPath } from './excluded-paths.ts'

interface Candidate {
  readonly size: number
  readonly path: string
  /** The outermost ignored path at or above `path`. */
  readonly root: string
  readonly by: string | undefined
  readonly node: string
}

export class EarlierResults {
  private readonly results: PlacedResultsByPath
  private readonly needed: TaskRanges
  private readonly data: ReadonlySet<string>
  private readonly candidates: Candidate[] = []
  private above: ReadonlySet<string> | undefined

  /**
   * @param needed the tasks whose results are uploaded whatever their size.
   * @param data the files of earlier servers, which are also uploaded after an edit: opening a database is one.
   */
  constructor(results: PlacedResultsByPath, needed: TaskRanges, data: readonly string[] = []) {
    this.data = new Set(data)
    this.results = results
    this.needed = needed
  }

  /** Whether an earlier result was written at or inside `path`. */
  mayHave(path: string): boolean {
    this.above ??= ancestorFoldersOf([...this.results.keys(), ...this.data])
    return this.results.has(path) || this.data.has(path) || this.above.has(path)
  }

  isFolder(path: string): boolean {
    return this.results.get(path)?.local === 'folder'
  }

  /** Registers an ignored file for upload if it is an unmodified earlier result. @returns whether it is one. */
  take(path: string, root: string, { by }: UploadExclusionReason, stats: Stats): boolean {
    if (this.data.has(path)) return true
    const result = this.results.get(path)
    if (result === undefined || !(isUneditedResult(result, stats) || isEqualToResult(result, stats)))
      return false
    if (stats.isFile() && (result.early || !includesTask(this.needed, result.task)))
      this.candidates.push({ size: stats.size, path, root, by, node: result.node })
    return true
  }

  settled(entry: FileEntry): FileEntry {
    return withWorkerFileStamps(entry, this.results.get(entry.path))
  }

  /** Marks results as optional (not sent to workers that lack them) if they exceed the size budget or match `.populiignore`, and lists those. */
  chooseOptional(all: Entry[]): { entries: Entry[]; optional: LeftOutPath[] } {
    const allowed = this.candidates.filter(({ by }) => by?.endsWith('.populiignore') !== true)
    const uploaded = pickSmallestWithinBudget(allowed, LIMITS.resultsUploadedBytesMax)
    const others = this.candidates.filter((one) => !uploaded.has(one))
    if (others.length === 0) return { entries: all, optional: [] }
    const paths = new Set(others.map(({ path }) => path))
    const entries = all.map(
      (entry): Entry =>
        entry.kind === 'file' && paths.has(entry.path) ? { ...entry, isOptional: true } : entry,
    )
    const optional = Array.from(
      Map.groupBy(others, ({ root }) => root),
      ([path, group]): LeftOutPath => ({
        path,
        because: 'ignored',
        by: group[0]?.by,
        bytes: group.reduce((sum, { size }) => sum + size, 0),
        madeOn: [...new Set(group.map(({ node }) => node))].filter(Boolean),
      }),
    )
    return { entries, optional }
  }
}
