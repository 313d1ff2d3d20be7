/** Converts the stored views of tasks: those in the history, and those of tasks that were handed over to a keeper. */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Receipt, TaskKind } from '../../../../base/index.ts'
import type { MigrationContext } from '../../../../node/index.ts'
import { writeFailedError } from '../../../../store/file-errors.ts'
import { type ListableMetaStore, SqliteFile } from '../../../../store/index.ts'
import { liftExtraResourcesIn } from '../../core/index.ts'
import { objectAt, type Stored, upgradeJson } from './stored-json.ts'

/** Views before version 0.6 name no kind. One without it is read as a job. */
function guessKind(view: Stored): TaskKind | undefined {
  if (objectAt(view, 'argv')[2] === 'eval "$START_SSHD"') return 'connection'
  if (view['model']) return 'model'
  if (view['schedule']) return 'scheduled'
  if (view['restartsAlways']) return 'server'
  return view['terminal'] ? 'shell' : undefined
}

function upgradeView(view: Stored): void {
  const kind = view['kind'] ?? guessKind(view)
  if (kind !== undefined) view['kind'] = kind
}

/** @throws CodedError `store.write_failed` */
export function migrateHistory({ dataDir }: Pick<MigrationContext, 'dataDir'>): void {
  const path = join(dataDir, 'history.sqlite')
  let failure: unknown
  const logger = { warn: (fields: object) => (failure = objectAt(fields)['err']) }
  const file = new SqliteFile({ path, schema: 'PRAGMA synchronous = FULL', what: 'the history', logger })
  file.use(false, (database) => {
    if (database.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'views'").get() === undefined) return
    database.function('upgrade', (json) => upgradeJson(String(json), upgradeView) ?? null)
    database.exec('UPDATE views SET json = upgrade(json) WHERE upgrade(json) IS NOT NULL')
  })
  file.close()
  // A damaged file has been moved away.
  if (failure !== undefined && existsSync(path)) throw writeFailedError(path, failure)
}

export async function migrateHandOvers(meta: ListableMetaStore): Promise<void> {
  for (const bytes of meta.list('hand-over/')) {
    const json = upgradeJson(bytes, upgradeHandOver)
    if (json !== undefined) await meta.put(`hand-over/${JSON.parse(json).taskId}`, Buffer.from(json))
  }
}

function upgradeHandOver(entry: Stored): void {
  for (const request of [objectAt(entry, 'request'), objectAt(entry, 'offer', 'request')])
    request['demand'] = liftExtraResourcesIn(request['demand'])
  upgradeView(objectAt(entry, 'task'))
  const { home, revision } = objectAt(entry, 'folder')
  if (home && typeof revision !== 'number') narrowReceipt(entry, home as Receipt)
}

/** Up to version 0.4 a receipt was that of all tasks in a download, so the conflicts of one are told apart by name. */
function narrowReceipt(entry: Stored, home: Receipt): void {
  const there = objectAt(entry, 'task', 'folder')
  const { names = [], files = 0, stayed = [] }: Partial<Receipt> = objectAt(there, 'home')
  const isOwn = (path: string): boolean =>
    files > names.length || names.some((name) => `${name}/`.startsWith(`${path}/`))
  const beside = home.beside.filter(({ path, task }) => (!task || task === entry['taskId']) && isOwn(path))
  Object.assign(home, !there['deletes'] && { stayed }, {
    beside,
    names: names.map((name) => beside.findLast(({ path }) => path === name)?.as ?? name),
  })
}
