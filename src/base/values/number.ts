import { Refused, type ValueKind, wordKind } from './value.ts'

/** A whole number from `min` to `max`. */
export function integerKind(min: number, max: number, accepts?: string): ValueKind<number> {
  return wordKind(accepts ?? `a whole number from ${min} to ${max}`, (text) => {
    if (!/^\+?\d+$/.test(text)) return new Refused()
    const value = Number(text)
    return value >= min && value <= max
      ? value
      : new Refused(`${text} is too ${value < min ? 'small' : 'large'}`)
  })
}

/** A number from `min` to `max`, with a decimal point or comma. */
export function decimalKind(min: number, max: number): ValueKind<number> {
  return wordKind(`a number from ${min} to ${max}`, (text) => {
    const value = parseDecimal(text)
    if (value instanceof Refused) return value
    return value >= min && value <= max ? value : new Refused()
  })
}

/** Reads `2`, `2.5` or `2,5`. `1,500` is refused, because the comma could also separate thousands. */
export function parseDecimal(text: string): number | Refused {
  if (!/^\d{1,15}([.,]\d{1,15})?$/.test(text)) return new Refused()
  if (/^[1-9]\d{0,2},\d{3}$/.test(text))
    return new Refused(`write ${text.replace(',', '')} or ${text.replace(',', '.')}`)
  return Number(text.replace(',', '.'))
}
