import type { StoreChange } from './batch-writer.ts'
import type { StorageEngine } from './engine.ts'
import type { IntegrityLedger } from './ledger.ts'
import { RecordSet } from './record-set.ts'

/**
 * Why a node must rejoin the Raft group. `lost`: its store was rebuilt (`rebuild.ts`). `older`: its store is intact, but behind what the
 * node had reported to its peers (ADR 0027).
 */
export type RejoinReason = 'lost' | 'older'

const OLDER = new TextEncoder().encode('older' satisfies RejoinReason)

/** A persisted flag that this store has lost votes or entries. Until the Raft group has removed the node, it may not take part, even after a restart. */
export class RejoinMarker {
  private readonly records: RecordSet
  reason: RejoinReason | undefined

  private constructor(records: RecordSet, reason: RejoinReason | undefined) {
    this.records = records
    this.reason = reason
  }

  /** @throws CodedError `store.corrupt` */
  static async open(engine: StorageEngine, ledger: IntegrityLedger): Promise<RejoinMarker> {
    const records = await RecordSet.open(engine, 'rejoin', ledger)
    const marker = (await records.load()).get('')
    return new RejoinMarker(records, marker && (marker.length === 0 ? 'lost' : 'older'))
  }

  /** Builds the store change that sets the rejoin marker, or clears it if `reason` is `undefined`. */
  set(reason: RejoinReason | undefined): StoreChange {
    const value = reason && (reason === 'older' ? OLDER : new Uint8Array())
    const change = this.records.change([{ name: '', value }])
    const accept = () => {
      this.reason = reason
      return change.accept()
    }
    return { operations: change.operations, accept }
  }
}
