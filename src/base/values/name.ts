import { CodedError } from '../errors.ts'
import { normalizeInputText } from './value.ts'

/**
 * Finds the name that the user entered among `names`. An exact match wins; otherwise case is ignored.
 * @throws CodedError `input.invalid` when several names match.
 */
export function findMatchingName<Name extends string>(
  typed: string,
  names: Iterable<Name>,
): Name | undefined {
  const all = [...names]
  const exact = all.find((name) => name === typed)
  if (exact !== undefined) return exact
  const wanted = normalizeInputText(typed).toLowerCase()
  const meant = [...new Set(all.filter((name) => name.toLowerCase() === wanted))]
  if (meant.length <= 1) return meant[0]
  throw new CodedError('input.invalid', {
    field: 'node',
    got: typed,
    accepts: `one of ${meant.join(', ')}, with exactly these capital and small letters`,
  })
}
