import type { RecordChange } from '../../../../authority/index.ts'
import { legacyNodeFormat } from '../../../../authority/legacy-rows.ts'
import { tryOrUndefined } from '../../../../base/index.ts'

const LEGACY_NODE = 'legacy/'

/** The changes that bring the rows of a store or a backup to today's form. An unreadable row stays, so that the state machine reports it. */
export function listStateChanges(records: Iterable<readonly [string, Uint8Array]>): readonly RecordChange[] {
  return [...records].flatMap(([key, value]): readonly RecordChange[] => {
    // Versions 0.2 to 0.7 had a row for each `feature.enable`.
    if (key.startsWith('feature/')) return [{ key, value: undefined }]
    return key.startsWith(LEGACY_NODE) ? repairLegacyNodeId(key, value) : []
  })
}

export function upgradeStateRecords(
  stored: readonly (readonly [string, Uint8Array])[],
): ReadonlyMap<string, Uint8Array> {
  const records = new Map(stored)
  for (const { key, value } of listStateChanges(stored)) {
    if (value === undefined) records.delete(key)
    else records.set(key, value)
  }
  return records
}

/** A node id that version 0.1 stored with leading U+FEFFs loses one when the row is read. The key has the whole id. */
function repairLegacyNodeId(key: string, value: Uint8Array): readonly RecordChange[] {
  const nodeId = key.slice(LEGACY_NODE.length)
  const node = tryOrUndefined(() => legacyNodeFormat.decode(value))
  if (node === undefined || node.nodeId === nodeId) return []
  return [
    { key, value: legacyNodeFormat.encode({ ...node, nodeId, record: { ...node.record, id: nodeId } }) },
  ]
}
