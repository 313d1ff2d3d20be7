/** The ways in which a task gets its snapshot, and what its submitter learns about it. */
import type { OutsidePaths, TaskRanges, toWarnings } from '../../../../base/index.ts'
import type { LeftOutPath } from '../scan/excluded-paths.ts'
import type { GitState } from '../transfer/wire.ts'
import type { TreeSize } from '../walk.ts'

export type ScanRequest = FolderScan | RepeatedInputs | PoolSnapshot

export interface SnapshotTarget {
  readonly task: string
  readonly folder: string
  /** The command's program or working folder. `hasStart` in the summary says whether this path is uploaded. */
  readonly start?: string | undefined
  /** The folder of `--checkpoint`. */
  readonly checkpoint?: string | undefined
  readonly isDryRun?: boolean | undefined
  /** The answer does not wait for the disk, because nothing is acknowledged yet. */
  readonly syncsLater?: boolean | undefined
}

/** A task that gets a snapshot of its own. */
export interface NewSnapshot extends SnapshotTarget {
  /** The `--with` paths, relative to the folder. Those in `also` must exist; those in `alsoIfThere` need not. */
  readonly also: readonly string[]
  readonly alsoIfThere?: readonly string[] | undefined
  /** The `--after` tasks, whose results are uploaded regardless of size. */
  readonly after?: TaskRanges | undefined
  /** The ids of the `--after` tasks whose results have already been downloaded to the folder. */
  readonly delivered?: readonly string[] | undefined
  readonly followsEdits?: boolean | undefined
  readonly outside?: Pick<OutsidePaths, 'home' | 'paths'> | undefined
  /** Set for a server with a key: the commits with which it has run. */
  readonly serverCommits?: readonly string[] | undefined
  /** The request as JSON, which is stored with the list of inputs, and the size of its array. */
  readonly submission?: { readonly request: string; readonly members: number } | undefined
  /** The task whose code is compared, and whose private paths stay private. */
  readonly retryOf?: string | undefined
}

/** The folder as it is now. */
export interface FolderScan extends NewSnapshot {
  /** Only a `rescan` replaces a snapshot that the task already has, as it does on a keeper after a hand-over. */
  readonly kind: 'scan' | 'rescan'
  /** The paths that the command names. Those in the summary were uploaded although git ignores them. */
  readonly named?: readonly string[] | undefined
  /** Those of `alsoIfThere` that the user has not typed, and that are therefore private. Absent at the level `git`. */
  readonly found?: readonly string[] | undefined
  readonly keep?: readonly string[] | undefined
  /** Adds a repository that has only what git needs to describe the checked-out commit. */
  readonly head?: boolean | undefined
  /** The files of earlier servers from this folder. */
  readonly serverData?: readonly string[] | undefined
  /** The tasks whose results could still arrive, and the time of that list. */
  readonly awaited?: { readonly tasks: readonly string[]; readonly atUnixMs: number } | undefined
  /** The task is expected to start immediately, so large files are not copied into the snapshot. */
  readonly startsAtOnce?: boolean | undefined
}

/** The inputs of an earlier task. */
export interface RepeatedInputs extends NewSnapshot {
  readonly kind: 'repeat'
  readonly sameCodeAs: string
}

/** The snapshot that all processes of a pool share. */
interface PoolSnapshot extends SnapshotTarget {
  readonly kind: 'pool'
  readonly snapshot: string
}

export interface ScanSummary extends TreeSize, ReturnType<typeof toWarnings> {
  readonly leftOut: LeftOutPath[]
  readonly git?: GitState | undefined
  /** The files whose content was not saved in the snapshot. */
  readonly unsaved?: TreeSize | undefined
  /** For a dry run: the files, or the names in the folder itself if there are many. */
  readonly uploaded?: (TreeSize & { readonly path: string })[] | undefined
  readonly named?: string[] | undefined
  /** A digest of the programs and settings among the files. */
  readonly code?: string | undefined
  readonly hasStart?: boolean | undefined
  readonly privatePaths?: string[] | undefined
  readonly hasCheckpoints?: boolean | undefined
  readonly after?: [number, number][] | undefined
}
