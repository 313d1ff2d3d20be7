/** Reads the whole receipts of tasks from the result log. */

import { combineReceipts } from '../../../../base/index.ts'
import { ancestorFoldersOf, decodeManifest } from '../../core/index.ts'
import type { FilesOpRequest, FilesOpResult } from '../operations.ts'
import type { LoggedResult, ResultLog } from './result-log.ts'

/** The final results of a task replace those that were fetched while it ran, or from an earlier attempt. Any member ends a shared copy. */
export function selectCurrentResults(results: readonly LoggedResult[]): LoggedResult[] {
  const hasEnded = results.some(({ kind }) => kind === 'final')
  return [...Map.groupBy(results, ({ task }) => task).values()].flatMap((all) => {
    const final = all.filter(({ kind }) => kind === 'final')
    if (final.length > 0) return final
    return (
      all.findLast(({ task, copy, receipt }) => receipt.files > 0 && !(hasEnded && task === copy?.id)) ?? []
    )
  })
}

export function readReceipt(
  log: ResultLog,
  { folder, tasks, since, only, withPaths }: FilesOpRequest<'readReceipt'>,
): FilesOpResult<'readReceipt'> {
  const all = log.ofTasks(folder, tasks, since)
  const isAsked = ({ kind, attempts }: LoggedResult): boolean =>
    only === 'checkpoints' ? kind === only : kind === 'partial' && attempts?.last === only
  const results = only === undefined ? selectCurrentResults(all) : all.filter(isAsked)
  if (results.length === 0) return null
  return {
    receipt: combineReceipts(results.map(({ receipt }) => receipt)),
    revision: all.at(-1)?.revision ?? 0,
    paths: withPaths ? [...new Set(results.flatMap(listPlacedPaths))] : [],
  }
}

function listPlacedPaths({ manifest, receipt }: LoggedResult): string[] {
  const elsewhere = new Set([...receipt.beside.map(({ path }) => path), ...(receipt.refused ?? [])])
  const isPlaced = (path: string): boolean =>
    ![path, ...ancestorFoldersOf([path])].some((one) => elsewhere.has(one))
  return decodeManifest(manifest).flatMap(({ kind, path }) =>
    kind !== 'folder' && isPlaced(path) ? path : [],
  )
}
