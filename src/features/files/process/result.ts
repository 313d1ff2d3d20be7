/** The metadata of one download of a command's files, and its form in the result log and on the wire. */
import type { z } from 'zod'
import { decodeManifest, indexByPath } from '../core/index.ts'
import type { SentEntry } from './placing/versions.ts'
import type { resultSchema } from './transfer/wire.ts'

type Encoded = z.infer<typeof resultSchema>

/**
 * `isLayer`: later tasks get these files. `isInterim`: the task's later results replace them.
 * `partial` is the result of an earlier attempt, or the small files of a result that is too large.
 */
const KINDS = {
  final: { isLayer: true, isInterim: false },
  checkpoints: { isLayer: true, isInterim: true },
  interim: { isLayer: false, isInterim: true },
  partial: { isLayer: false, isInterim: false },
} as const

export interface Result extends Omit<Encoded, 'isLayer' | 'isInterim' | 'sharedCopy' | 'poolCopy'> {
  readonly kind: keyof typeof KINDS
  /** The copy that delivers more than once: that of an array, with the tree hash that it was filled with, or that of a pool. */
  readonly copy?:
    | { readonly of: 'array'; readonly id: string; readonly basis?: string | undefined }
    | { readonly of: 'pool'; readonly id: string }
    | undefined
}

export const isInputOfLaterTasks = ({ kind }: Pick<Result, 'kind'>): boolean => KINDS[kind].isLayer
export const isProvisional = ({ kind }: Pick<Result, 'kind'>): boolean => KINDS[kind].isInterim

export function decodeResult({ isLayer, isInterim, sharedCopy, poolCopy, ...rest }: Encoded): Result {
  const kind = isLayer ? (isInterim ? 'checkpoints' : 'final') : isInterim ? 'interim' : 'partial'
  const shared = sharedCopy && ({ of: 'array', id: sharedCopy.array, basis: sharedCopy.basis } as const)
  return { ...rest, kind, copy: poolCopy === undefined ? shared : { of: 'pool', id: poolCopy } }
}

export const encodeResult = ({ kind, copy, ...rest }: Result): Encoded => ({
  ...rest,
  ...KINDS[kind],
  ...(copy?.of === 'array' && { sharedCopy: { array: copy.id, basis: copy.basis } }),
  ...(copy?.of === 'pool' && { poolCopy: copy.id }),
})

/** The file versions that a result's command started with, by path. */
export function decodeBase({ seen, hashes }: Result): Map<string, SentEntry> {
  const known = new Map(hashes)
  return indexByPath(decodeManifest(seen).map((entry) => ({ ...entry, sha256: known.get(entry.path) })))
}
