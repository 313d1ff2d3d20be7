/**
 * Serializes a value as the legacy server does: known keys in a fixed order, and unset keys only where that server always wrote them.
 * Node records need this, because nodes may send more or fewer fields than the contract has. A value that does not match its field is
 * omitted, so that a peer's record cannot break a client with a strict parser.
 */
import { type Field, type ObjectShape, rawJson, type Shape, type ValueOfShape } from '../contract/index.ts'

export function toLegacyJson<const Of extends ObjectShape>(shape: Of, value: object): ValueOfShape<Of> {
  return writtenObject(shape, value) as ValueOfShape<Of>
}

function writtenObject({ fields }: ObjectShape, value: object): Record<string, unknown> {
  const given = value as Readonly<Record<string, unknown>>
  const result: Record<string, unknown> = {}
  for (const [name, field] of fields) {
    const written = writtenValue(field.shape, given[name]) ?? whenUnset(field)
    const isEmpty = field.presence === 'filled' && Array.isArray(written) && written.length === 0
    if (written !== undefined && !isEmpty) result[name] = written
  }
  return result
}

function whenUnset({ presence, default: value }: Field): unknown {
  if (presence === 'nullable') return null
  return presence === 'defaulted' ? value : undefined
}

/** Returns `undefined` for a value that does not match `shape`. */
function writtenValue(shape: Shape, value: unknown): unknown {
  switch (shape.kind) {
    case 'text':
      return typeof value === 'string' ? value : undefined
    case 'word':
      return typeof value === 'string' && shape.words.includes(value) ? value : undefined
    case 'flag':
      return typeof value === 'boolean' ? value : undefined
    case 'unsigned':
      return typeof value === 'number' && value >= 0 && value < 2 ** shape.bits
        ? Math.floor(value)
        : undefined
    case 'float':
      return typeof value === 'number' ? singlePrecision(value) : undefined
    case 'list':
      return Array.isArray(value) ? value.flatMap((item) => writtenValue(shape.of, item) ?? []) : undefined
    case 'object': {
      if (typeof value !== 'object' || value === null) return undefined
      const written = writtenObject(shape, value)
      const isWhole = [...shape.fields].every(
        ([name, { presence }]) => presence !== 'required' || name in written,
      )
      return isWhole ? written : undefined
    }
    case 'counts':
      return undefined
  }
}

/** Formats a value as the shortest decimal for its 32-bit float. Whole numbers get `.0`, so that no parser reads them as integers. */
function singlePrecision(value: number): unknown {
  const single = Math.fround(value)
  const digits = [6, 7, 8].find((count) => Math.fround(Number(single.toPrecision(count))) === single) ?? 9
  const shortest = Number(single.toPrecision(digits))
  return Number.isSafeInteger(shortest) ? rawJson(`${shortest}.0`) : shortest
}
