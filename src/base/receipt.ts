/**
 * A receipt says what has happened to the files of a result. The result log stores it whole. Task records and `--json` have an abridged
 * form, which is only for display (ADR 0117).
 */

import { z } from 'zod'
import type { UnixMs } from './ids.ts'
import { LIMITS } from './limits.ts'
import { toUserPath } from './outside-paths.ts'

/** JSON has `null` for a field without a value. */
const optional = <Value extends z.ZodType>(schema: Value) =>
  schema
    .nullable()
    .transform((value): z.output<Value> | undefined => value ?? undefined)
    .optional()

const paths = z.array(z.string()).readonly()
const count = z.int().min(0)

/** The outcomes that are lists of paths. A new one takes a line here, and a text in `cli/render/files.ts`. */
const OUTCOMES = {
  /** Text files in which lines appended by several writers were merged. */
  merged: optional(paths),
  /** Files in which equal changes of the command and of another writer were kept only once. */
  deduplicated: optional(paths),
  /** Files that were deleted or moved here after the submission, and that the results have brought back. */
  recreated: optional(paths),
  /** Where files fetched from another attempt were saved before these results replaced them. */
  setAside: optional(paths),
  /** Where files that were ignored or not uploaded were saved before they gave way to these results. */
  displaced: optional(paths),
  /** Where the other version was saved of each file that a concurrent command has written too. */
  collided: optional(paths),
  /** Where the results of earlier commands were saved that this one has deleted. */
  outdated: optional(paths),
  /** Where the checkpoints were saved that were not complete when the command ended. */
  incomplete: optional(paths),
  /** Where the checkpoints were saved that a possibly unfinished save has replaced. */
  replaced: optional(paths),
  /** Where the command's versions were saved of files that a data set has already. */
  ofDatasets: optional(paths),
  /** Files that the command did not get, in a folder that it has made anew and where results have displaced others. */
  leftOver: optional(paths),
  /** Links that were not made, because the disk has none. */
  unlinked: optional(paths),
  /** Replaced files and renamed folders that a local program had open, so that it still has the old ones. */
  stale: optional(paths),
  /** Results that were not written, because their paths are inside a repository or a data directory. */
  refused: optional(paths),
  /** Files that `--delete` has deleted, unless they are also in `stayed`. */
  removed: optional(paths),
  /** Files that the command deleted, and that still exist here. */
  stayed: paths.default([]),
}
export type Outcome = keyof typeof OUTCOMES

/** Whether an outcome lists where files were saved: relative to the folder, or as an absolute path outside of it. */
export const isSavedOutcome = (outcome: string): boolean =>
  ['setAside', 'displaced', 'collided', 'outdated', 'incomplete', 'replaced', 'ofDatasets'].includes(outcome)

/** A result that was saved as `as`, because it could not have the name `path`. */
const conflictSchema = z.object({
  path: z.string(),
  as: z.string(),
  /**
   * `unseen`: the command never saw the file here. `kind`: one is a folder. `steers`: populi or git reads the file. `name`: the disk cannot
   * tell the name from another result's. `protected`, `open`: the file here is read-only, or open for writing. `damaged`: the result is.
   * `unlisted`: it lies outside of the folder and of the paths that travel with the task.
   * Absent if the file has changed here too.
   */
  because: optional(z.string()),
  /** The file here is the result of another command. */
  isCollision: optional(z.boolean()),
  /** Later commands get this version, and it gets the name when the file here is closed. */
  isDeferred: optional(z.boolean()),
  /** The task or array that made the file, in a download from a keeper. */
  task: optional(z.string()),
})
export type Conflict = z.output<typeof conflictSchema>

export const receiptSchema = z.object({
  files: count.default(0),
  bytes: count.default(0),
  /** The names of the 20 largest files, largest first. */
  names: paths.default([]),
  beside: z.array(conflictSchema).readonly().default([]),
  /** The number of conflicts that were cut from `beside`. */
  moreBeside: optional(count),
  /** The folder was made after the submission, so it is not the one that the command saw. */
  isFolderReplaced: optional(z.boolean()),
  ...OUTCOMES,
})
export type Receipt = z.output<typeof receiptSchema>

export const downloadStateSchema = z.object({
  /** `home`: downloaded. `kept`: left on the worker until `populi files ID --get`. `waiting`: the download failed and will be retried. */
  state: z.enum(['home', 'kept', 'waiting']),
  ...receiptSchema.shape,
  /** The small files that were downloaded, although the results as a whole are too large. */
  small: optional(receiptSchema),
  /** The worker has not collected the results yet, so they are not counted. */
  isUncollected: optional(z.boolean()),
  /** When this state was reached. */
  atUnixMs: optional(z.number() as unknown as z.ZodType<UnixMs, UnixMs>),
  /** Why the files have not been downloaded yet. */
  error: optional(z.object({ code: z.string(), message: z.string(), hint: z.string() })),
})
export type DownloadState = z.output<typeof downloadStateSchema>

export const EMPTY_RECEIPT: Receipt = { files: 0, bytes: 0, names: [], beside: [], stayed: [] }

/** Builds the lists of a receipt. The empty ones are left out. */
export function listOutcomes(pathsOf: (outcome: Outcome) => Iterable<string>): Pick<Receipt, Outcome> {
  const lists = (Object.keys(OUTCOMES) as Outcome[]).map((one) => [one, [...pathsOf(one)]] as const)
  return { stayed: [], ...Object.fromEntries(lists.filter(([, list]) => list.length > 0)) }
}

export function combineReceipts(all: readonly Receipt[]): Receipt {
  const sum = (field: 'files' | 'bytes' | 'moreBeside'): number =>
    all.reduce((total, one) => total + (one[field] ?? 0), 0)
  const named = all.flatMap(({ names }) => names)
  const names = [...new Set(named)]
  return {
    files: sum('files') - (named.length - names.length),
    bytes: sum('bytes'),
    names: names.slice(0, LIMITS.placedNamesMax),
    beside: all.flatMap(({ beside }) => beside),
    ...(sum('moreBeside') > 0 && { moreBeside: sum('moreBeside') }),
    ...(all.some((one) => one.isFolderReplaced) && { isFolderReplaced: true }),
    ...listOutcomes((outcome) => new Set(all.flatMap((one) => one[outcome] ?? []))),
  }
}

/** Names the results outside of the folder by their absolute paths. */
export const withUserPaths = (receipt: Receipt): Receipt => ({
  ...receipt,
  names: receipt.names.map(toUserPath),
  beside: receipt.beside.map((one) => ({ ...one, path: toUserPath(one.path), as: toUserPath(one.as) })),
  ...listOutcomes((outcome) => receipt[outcome]?.map(toUserPath) ?? []),
})

/** These conflicts come first, so that no cut hides them. Damage decides the exit code. */
const GRAVE_CAUSES: readonly (string | undefined)[] = ['steers', 'damaged']

export function abridgeReceipt(receipt: Receipt): Receipt {
  const rank = ({ because }: Conflict): number => GRAVE_CAUSES.indexOf(because)
  const beside = receipt.beside.toSorted((one, other) => rank(other) - rank(one))
  const moreBeside = (receipt.moreBeside ?? 0) + Math.max(0, beside.length - LIMITS.namedPathsMax)
  return {
    ...receipt,
    beside: beside.slice(0, LIMITS.namedPathsMax),
    ...(moreBeside > 0 && { moreBeside }),
    ...listOutcomes((outcome) => receipt[outcome]?.slice(0, LIMITS.namedPathsMax) ?? []),
  }
}

export const isAbridged = (receipt: Receipt): boolean =>
  receipt.moreBeside !== undefined ||
  Object.values(receipt).some((list) => Array.isArray(list) && list.length >= LIMITS.namedPathsMax)
