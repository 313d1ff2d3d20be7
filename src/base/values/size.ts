/**
 * Reads amounts of memory and data. The units are those of `du`, `truncate` and `dd`: `GB` is 1000³ bytes, `GiB` and `G` are 1024³. So `24GB` matches
 * a graphics card that is sold with 24 GB. Its driver reports 24564 MiB, which is less than 24 GiB.
 */
import { parseDecimal } from './number.ts'
import { Refused, type ValueKind, wordKind } from './value.ts'

const POWERS = ['', 'k', 'm', 'g', 't'] as const

interface SizeBounds {
  readonly min?: number
  readonly max?: number
  /** The unit of the result in bytes: 1 or `MiB`. The result is rounded up. */
  readonly unitBytes: number
  /** The unit of a bare number, such as `bytes`, as shown in errors. If unset, a number without a unit is rejected. */
  readonly takes?: string
}

/** Reads `20GiB`, `20G`, `800 MB` or `2.5gib`. */
export function byteSizeKind({
  min = 1,
  max = Number.MAX_SAFE_INTEGER,
  unitBytes,
  takes,
}: SizeBounds): ValueKind<number> {
  const forms = takes === undefined ? '' : `, or ${takes} from ${min} to ${max}`
  const example = unitBytes === 1 ? '64KiB or 10MB' : '20GiB or 800MB'
  return wordKind(`a size such as ${example}${forms}`, (text) => {
    const size = takes !== undefined && /^\+?\d+$/.test(text) ? Number(text) : unitsOf(text, unitBytes)
    if (size instanceof Refused) return size
    return size >= min && size <= max ? size : new Refused(`${text} is too ${size < min ? 'small' : 'large'}`)
  })
}

function unitsOf(text: string, unitBytes: number): number | Refused {
  const [, digits = '', unit = ''] = /^([\d.,]+) ?(\p{L}*)$/u.exec(text) ?? []
  const count = parseDecimal(digits)
  if (count instanceof Refused) return count
  if (unit === '') return new Refused(`write ${text}MiB or ${text}GiB`)
  const bytes = bytesOf(unit.toLowerCase())
  if (bytes === undefined)
    return new Refused(`${unit} is not one of the units B, KiB, MiB, GiB, TiB, KB, MB, GB and TB`)
  // Round to six decimals first, so that floating-point error cannot make `ceil` add one.
  return Math.ceil(Number(((count * bytes) / unitBytes).toFixed(6)))
}

function bytesOf(unit: string): number | undefined {
  if (/^b(ytes?)?$/.test(unit)) return 1
  const [, letter = '', kind] = /^([kmgt])(i?b)?$/.exec(unit) ?? []
  const power = POWERS.indexOf(letter as (typeof POWERS)[number])
  return power < 1 ? undefined : (kind === 'b' ? 1000 : 1024) ** power
}
