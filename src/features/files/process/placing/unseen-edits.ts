/**
 * Tools like `make` consider a result up to date if it is newer than its sources. So in a folder that uses such tools, results are
 * backdated to before the first edit that their command has not seen.
 */

import { utimesSync } from 'node:fs'
import { tryOrUndefined } from '../../../../base/index.ts'
import { type Entry, isFile, isSameVersion } from '../../core/index.ts'
import { statIfExists } from '../disk.ts'
import { isStillResult } from '../store/placed-results.ts'
import type { Snapshot, Store } from '../store/store.ts'

/** Results that are older than an edit by this much keep their times. */
const SQUEEZED_MS = 1000
/** The pause between scans grows with the folder's size, so that short array members do not each trigger a scan. */
const FILES_PER_MS = 10

export class UnseenEdits {
  private readonly store: Store
  private readonly scans = new WeakMap<Snapshot, { validUntilMs: number; editMs: number }>()

  constructor(store: Store) {
    this.store = store
  }

  /** @param staging the folder with the results of a command that ran on this snapshot. */
  backdate(tree: Snapshot, staging: string, entries: readonly Entry[]): void {
    if (tree.snapshot.backdated === undefined) return
    const editMs = this.firstEdit(tree)
    const files = entries.filter(isFile)
    if (files.every(({ mtimeMs }) => mtimeMs < editMs)) return
    const spanMs = Math.max(2, Math.min(SQUEEZED_MS, editMs - tree.snapshot.order))
    for (const { path, mtimeMs } of files.filter((one) => one.mtimeMs > editMs - spanMs)) {
      // Compresses all later modification times into the span before the edit, preserving their order.
      const seconds = (editMs - spanMs / (1 + Math.log(2 + (mtimeMs - editMs) / spanMs))) / 1000
      if (statIfExists(`${staging}/${path}`)?.isFile()) utimesSync(`${staging}/${path}`, seconds, seconds)
    }
  }

  private firstEdit(tree: Snapshot): number {
    const { folder, entries, snapshot } = tree
    const last = this.scans.get(tree)
    if (last !== undefined && Date.now() < last.validUntilMs) return last.editMs
    let editMs = last?.editMs ?? Number.POSITIVE_INFINITY
    for (const entry of entries.filter(isFile)) {
      const now = tryOrUndefined(() => statIfExists(`${folder}/${entry.path}`))
      if (!now || isSameVersion(now, entry) || now.mtimeMs < snapshot.order - SQUEEZED_MS) continue
      const result = this.store.placed.of(folder, [entry.path]).get(entry.path)
      if (result === undefined || !isStillResult(result, now)) editMs = Math.min(editMs, now.mtimeMs)
    }
    this.scans.set(tree, { editMs, validUntilMs: Date.now() + entries.length / FILES_PER_MS })
    return editMs
  }
}
