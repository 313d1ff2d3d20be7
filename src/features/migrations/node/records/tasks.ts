/** Converts the journals of the submitter and the worker, and the state that a guardian keeps for a running command. */

import { MiB } from '../../../../base/index.ts'
import { collapseToRanges } from '../../../../base/values/index.ts'
import type { JournalStore, JournalWrite } from '../../../../task/index.ts'
import { liftExtraResources, liftExtraResourcesIn } from '../../core/index.ts'
import { objectAt, type Stored, upgradeJson } from './stored-json.ts'

export async function migrateJournal(
  journal: JournalStore,
  upgrade: (record: Stored) => void,
): Promise<void> {
  const batch: JournalWrite[] = []
  let bytes = 0
  for (const { key, value } of await journal.load()) {
    const json = upgradeJson(value, upgrade)
    if (json === undefined) continue
    batch.push({ key, value: Buffer.from(json) })
    bytes += json.length
    if (bytes < MiB) continue
    await journal.write(batch.splice(0))
    bytes = 0
  }
  if (batch.length > 0) await journal.write(batch)
}

/** A worker of version 0.1 ended a command whose output it could not write. */
const upgradeCause = (cause: unknown): unknown => (cause === 'output-failed' ? 'guardian-lost' : cause)

function upgradeOutcome(holder: unknown): void {
  const outcome = objectAt(holder, 'outcome')
  outcome['cause'] = upgradeCause(outcome['cause'])
}

export function upgradeTaskRecord(record: Stored): void {
  // The list of a long array has a row of its own.
  if (!('taskId' in record)) return
  record['demand'] = liftExtraResourcesIn(record['demand'])
  record['stops'] = [record['stops'] ?? []].flat().map(upgradeCause)
  for (const holder of [record, record['attempt'], record['earlier']].flat()) upgradeOutcome(holder)
  // Version 0.2 listed each failed member.
  const array = objectAt(record, 'array')
  const { failed } = array
  if (Array.isArray(failed) && typeof failed[0] === 'number') array['failed'] = collapseToRanges(failed)
  const folder = objectAt(record, 'folder')
  // Version 0.6 only knew of this private file.
  if (folder['hasEnvFile']) folder['privatePaths'] = ['.env']
  // Versions 0.2 and 0.3 followed edits unasked. A retry must not, but an unfinished task has no snapshot to use instead.
  const isReleased = 'at_home' in objectAt(record, 'work', 'command')
  if (isReleased && 'endedUnixMs' in record && !folder['followsEdits']) delete folder['followsChanges']
}

export function upgradeOfferRecord(record: Stored): void {
  record['resources'] = liftExtraResources(record['resources'])
  if (record['stopCause'] === 'output-failed') record['stopCause'] = 'node-stopping'
  upgradeOutcome(record)
}

/** The states of versions 0.4 to 0.7 have no format number, and only a guardian of 0.7 takes a new time limit. */
export function upgradeReattachState(stored: Uint8Array): Uint8Array | undefined {
  const json = upgradeJson(stored, (state) => {
    if ('format' in state) return
    upgradeOfferRecord(objectAt(state, 'record'))
    Object.assign(state, { format: 2 }, !state['isLimitMutable'] && { hasFixedLimit: true })
  })
  return json === undefined ? undefined : Buffer.from(json)
}
