/** Detects servers that offer different models under the same name, and picks the reference model. */

export interface ModelFingerprint {
  /** `METHOD:HASH`; hashes of different methods cannot be compared. */
  readonly weights: string | undefined
  /** The size of the model files. Servers report sizes a few percent apart; different quantisations differ by more. */
  readonly sizeBytes: number | undefined
}

/** The result of comparing two models. `unknown` means that neither their hashes nor their sizes decide it. */
type Sameness = 'same' | 'different' | 'unknown'

const SIZE_TOLERANCE = 0.1

export function compareModelVariants(one: ModelFingerprint, other: ModelFingerprint): Sameness {
  const methodOf = ({ weights }: ModelFingerprint): string | undefined => weights?.split(':')[0]
  if (one.weights !== undefined && methodOf(one) === methodOf(other))
    return one.weights === other.weights ? 'same' : 'different'
  const { sizeBytes: a = 0 } = one
  const { sizeBytes: b = 0 } = other
  return a > 0 && b > 0 && Math.abs(a - b) > SIZE_TOLERANCE * Math.max(a, b) ? 'different' : 'unknown'
}

interface Holder {
  readonly key: string
  readonly fitsGpu: boolean
  readonly node: { readonly lending?: string | undefined }
}

/** Picks the server whose copy of a model defines what its name means. Ignores load and the requester, so that the choice is stable. */
export function pickReferenceServer<Of extends Holder>(holders: readonly Of[]): Of | undefined {
  const isLast = ({ node }: Of): number => Number(node.lending === 'last')
  return holders.toSorted(
    (one, other) =>
      isLast(one) - isLast(other) ||
      Number(other.fitsGpu) - Number(one.fitsGpu) ||
      (one.key < other.key ? -1 : 1),
  )[0]
}
