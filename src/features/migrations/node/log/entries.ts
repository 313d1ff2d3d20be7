import { type DecodeOptions, decode as decodeCbor, type Token, Tokenizer, Type } from 'cborg'
import { decodeUnchecked, encode, tryOrUndefined } from '../../../../base/index.ts'
import type { Entry } from '../../../../raft/index.ts'

const BOM = Buffer.from('\ufeff')

/** Returns the very same entry if it has today's form. */
export function upgradeEntry(entry: Entry): Entry {
  if (entry.kind !== 'command') return entry
  const proposal = tryOrUndefined(() => decodeUnchecked(entry.data, 'authority command'))
  // Every version skips an entry that is not CBOR.
  if (!Array.isArray(proposal)) return entry
  // Versions 0.2 to 0.7 marked with this command from where on the log needed a newer replica. It had no session and no other effect.
  if (Object(proposal[3]).type === 'feature.enable') return buildEmptyEntry(entry)
  return Buffer.from(entry.data).includes(BOM) ? withTextsAsApplied(entry) : entry
}

const buildEmptyEntry = ({ index, term }: Entry): Entry => ({
  index,
  term,
  kind: 'empty',
  data: new Uint8Array(),
})

/**
 * All releases dropped a leading U+FEFF from each text of an entry, as version 0.1 did by mistake. Today's reader keeps a single one, so a
 * replica that had not applied such an entry yet would grant a lease for another key than the others did.
 */
function withTextsAsApplied(entry: Entry): Entry {
  const bytes = new Uint8Array(entry.data)
  const options: DecodeOptions = { allowBigInt: true, rejectDuplicateMapKeys: true }
  const applied = tryOrUndefined(() =>
    decodeCbor(bytes, { ...options, tokenizer: new BomDroppingTokenizer(bytes, options) }),
  )
  if (applied === undefined) return buildEmptyEntry(entry)
  const data = encode(applied)
  return Buffer.compare(data, bytes) === 0 ? entry : { ...entry, data }
}

class BomDroppingTokenizer extends Tokenizer {
  override next(): Token {
    const token = super.next()
    if (token.type === Type.string) token.value = token.value.replace(/^\ufeff/, '')
    return token
  }
}
