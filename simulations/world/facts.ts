/** Converts objects of the cores into facts for observers, with digests instead of bytes. */
import { decodeSnapshot, type SavedAuthorityState } from '../../src/authority/index.ts'
import {
  decodeConfiguration,
  type Entry,
  type HardState,
  type LogBase,
  type SavedLog,
} from '../../src/raft/index.ts'
import type { BaseFact, Digest, EntryFact, HardStateFact, SavedLogFact, VotersFact } from '../observation.ts'

const FNV_PRIME = 0x01000193
const LANE_SEEDS = [0x811c9dc5, 0x9747b28c] as const
/** The kind of an entry is part of its digest, as one number. */
const KIND_SEEDS = { empty: 1, command: 2, configuration: 3 } as const

/** Two FNV-1a hashes with different mixing steps. They only have to tell bytes apart, and offer no security. */
function lanes(bytes: Uint8Array, seed: number): [number, number] {
  let [a, b] = [LANE_SEEDS[0] ^ seed, LANE_SEEDS[1] ^ seed]
  for (const byte of bytes) {
    a = Math.imul(a ^ byte, FNV_PRIME)
    b = Math.imul(b ^ byte, 0x5bd1e995)
    b ^= b >>> 13
  }
  return [a >>> 0, b >>> 0]
}

const hex = ([a, b]: readonly [number, number]): Digest =>
  (a >>> 0).toString(16).padStart(8, '0') + (b >>> 0).toString(16).padStart(8, '0')

export const digestOf = (bytes: Uint8Array): Digest => hex(lanes(bytes, 0))

export function entryFact({ index, term, kind, data }: Entry): EntryFact {
  const fact = { index, term, kind, digest: hex(lanes(data, KIND_SEEDS[kind])) }
  return kind === 'configuration' ? { ...fact, configuration: votersFact(data) } : fact
}

export function hardStateFact(state: HardState): HardStateFact {
  return { term: state.term, vote: state.vote, commitIndex: state.commitIndex }
}

export function savedLogFact(saved: SavedLog): SavedLogFact {
  return {
    hardState: saved.hardState === undefined ? undefined : hardStateFact(saved.hardState),
    base: baseFact(saved.base),
    entries: saved.entries.map(entryFact),
  }
}

export function baseFact({ index, term, configuration }: LogBase): BaseFact {
  return { index, term, configuration: index === 0 ? undefined : votersFact(configuration) }
}

function votersFact(data: Uint8Array): VotersFact {
  const { voters, votersOutgoing } = decodeConfiguration(data)
  return { voters, votersOutgoing }
}

/** Digest of all records of the state machine. It is a sum, so their order does not matter. */
export function stateDigest(records: SavedAuthorityState['records']): Digest {
  let [a, b] = [0, 0]
  for (const [key, value] of records) {
    const part = lanes(value, lanes(Buffer.from(key), 0)[0])
    a = (a + part[0]) >>> 0
    b = (b + part[1]) >>> 0
  }
  return hex([a, b])
}

const RECENT_SNAPSHOTS_MAX = 16
const recentSnapshots: { readonly bytes: Uint8Array; readonly digest: Digest }[] = []

/** `stateDigest` of a snapshot. Replicas make the same bytes, and decoding them for each would be a twentieth of a run. */
export function digestSnapshot(bytes: Uint8Array): Digest {
  const known = recentSnapshots.find((one) => Buffer.compare(one.bytes, bytes) === 0)
  if (known !== undefined) return known.digest
  const digest = stateDigest(decodeSnapshot(bytes))
  if (recentSnapshots.unshift({ bytes, digest }) > RECENT_SNAPSHOTS_MAX) recentSnapshots.pop()
  return digest
}
