/** Shared by the parts of a legacy client: the workload, and the types of a request and its reply. */
import type { createLegacyMesh } from '../../src/features/legacy/node/index.ts'
import type { MeshNode } from '../../src/node/index.ts'

export interface LegacyWorkload {
  readonly clients: number
  /** Average time between two steps of one client. */
  readonly pauseMs: number
  /** Number of keys that nodes want too. */
  readonly keys: number
}

export type LegacyMesh = ReturnType<typeof createLegacyMesh>

/** Outcome of a request: a value, a refusal, or unknown. */
export type Reply<Value> =
  | { readonly kind: 'value'; readonly value: Value }
  | { readonly kind: 'refused'; readonly code: string }
  | { readonly kind: 'lost' }

/** Makes one request to the given node. */
export type LegacyWork<Value> = (mesh: LegacyMesh, node: MeshNode) => Promise<Value>
export type AskLegacy = <Value>(work: LegacyWork<Value>) => Promise<Reply<Value>>
