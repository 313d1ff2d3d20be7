/**
 * store: the data that a node keeps on its disk. There is one LevelDB per node with a key range per section. Every
 * record has a checksum, the Raft log is chained, and a ledger in every batch shows when something is missing
 * (docs/decisions/0004). The ports live with their cores; this module implements them on an engine, which is LevelDB or the disk of a
 * simulation.
 */

export { DiskBudget, type DiskSpace, isDiskFull } from './disk-budget.ts'
export type { HighWaterMark, Operation, StorageEngine, StoreRecordVisitor } from './engine.ts'
export { checkFormatFile, DATA_FORMAT, OLDEST_DATA_FORMAT } from './format.ts'
export { requireDatabaseUnlocked } from './level-engine.ts'
export { removeStores } from './level-folder.ts'
export { RotatingLineLog } from './line-ring.ts'
export type { ListableMetaStore, MetaStore } from './meta.ts'
export {
  addOutputLogsToStores,
  type NodeStores,
  type OpenOptions,
  openOutputLogs,
  openStores,
  openStoresOnEngine,
} from './node-stores.ts'
export type { OutputFile, OutputFiles } from './output-files.ts'
export { type RebuildReport, rebuildForRejoin, writeSalvagedRecords } from './rebuild.ts'
export { corruptStoreError } from './record.ts'
export type { RejoinReason } from './rejoin-marker.ts'
export { loadSavedItems } from './saved-items.ts'
export { SqliteFile } from './sqlite-file.ts'
export { checkStores, type StoreReport } from './store-check.ts'
