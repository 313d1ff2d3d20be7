/** Formats the table of folder copies and task results that a node stores. */

import { formatSize, quoteForShell, type TaskId } from '../../../base/index.ts'
import { formatLocalTime as moment } from '../../../base/values/index.ts'
import { ago, type Column, formatTruncatedList, printable, renderTable } from '../../../cli/render/index.ts'
import type { StoredFilesView } from '../spec.ts'

interface Row {
  readonly what: string
  readonly files: number
  readonly bytes: number
  readonly ageMs: number
  readonly kept: string
}

const COLUMNS: readonly Column<Row>[] = [
  { title: 'WHAT', cell: ({ what }) => what },
  { title: 'SIZE', align: 'right', cell: ({ bytes }) => formatSize(bytes) },
  { title: 'FILES', align: 'right', cell: ({ files }) => files },
  { title: 'USED', cell: ({ ageMs }) => ago(ageMs) },
  { title: 'KEPT', cell: ({ kept }) => kept },
]

const toRow = ({
  name,
  of,
  files,
  bytes,
  unusedMs,
  isTaken,
  isOfServer,
  isCache,
}: StoredFilesView['copies'][number]): Row => ({
  what: isCache ? name : `folder ${name}${of === undefined ? '' : ` of ${of}`}`,
  files,
  bytes,
  ageMs: unusedMs,
  kept: isOfServer ? 'data of a server' : isTaken ? 'in use' : 'until space is needed',
})

/** What `--delete` without a task would delete. @returns `undefined` if that is nothing. */
export function formatPlannedDeletion(
  { node, copies, stored }: StoredFilesView,
  display: Parameters<typeof renderTable>[2],
): string | undefined {
  const rows = copies.filter(({ isTaken }) => !isTaken).map(toRow)
  if (rows.length === 0 && stored === undefined) return undefined
  const columns = COLUMNS.filter(({ title }) => title !== 'KEPT')
  const table = rows.length === 0 ? '' : renderTable(columns, rows, display)
  const store = stored
    ? `the snapshots and earlier results in its store that no task needs, up to ${formatSize(stored.bytes)}\n`
    : ''
  return `${printable(node)} will delete:\n${table}${store}`
}

/** @param now this machine's Unix time in ms, used to compute the expiry dates. */
export function formatKeptFiles(
  { node, copies, results, roomBytes, deleted, stored, displaced }: StoredFilesView,
  now: number,
  display: Parameters<typeof renderTable>[2],
): string {
  const rows: readonly Row[] = [
    ...copies.map(toRow),
    ...results.map(({ taskId, files, bytes, ageMs, leftMs, isUncollected }) => ({
      what: `results of task ${taskId}${isUncollected ? ', not collected yet' : ''}`,
      files,
      bytes,
      ageMs,
      kept: `until fetched, or until ${moment(now + leftMs).slice(0, 10)}`,
    })),
  ]
  const gone =
    deleted === undefined
      ? ''
      : `${node} has deleted ${deleted.copies === 1 ? '1 folder' : `${deleted.copies} folders`}, and freed ${formatSize(deleted.bytes)} in all.\n`
  const repositories = deleted?.repositories
    ? `That includes repositories, whose commits are never downloaded: ${formatTruncatedList(deleted.repositories)}\n`
    : ''
  const table = rows.length === 0 ? `${node} keeps no files of tasks.\n` : renderTable(COLUMNS, rows, display)
  const store = stored
    ? `Its store of snapshots and earlier results takes ${formatSize(stored.bytes)}.\n`
    : ''
  const saved = displaced
    ? `Files that results have displaced take ${formatSize(displaced.bytes)}, in ${printable(displaced.path)}.\n`
    : ''
  return `${gone}${repositories}${table}${store}${saved}There is space for ${formatSize(roomBytes)} more.\n`
}

export function formatKeptResults(
  { node, results }: Pick<StoredFilesView, 'node' | 'results'>,
  id: TaskId,
): string {
  const lines = results.map(({ bytes, ageMs, path }, at) => {
    const command = quoteForShell(['populi', 'cp', `${node}:${path}`, `results-${id}-${at + 1}`])
    const how =
      path === undefined
        ? 'they are in `files/held` of its data directory'
        : `\`${printable(command)}\` copies them`
    return `${node} keeps results of task ${id} (${formatSize(bytes)}, ${ago(ageMs)}); ${how}\n`
  })
  return lines.join('') || `${node} keeps no results of task ${id}.\n`
}
