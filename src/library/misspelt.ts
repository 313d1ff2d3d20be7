import { nearest } from '../base/values/index.ts'
import { unknownKey } from '../node/config/index.ts'

/**
 * Programs without types can misspell an option, which would then count as left out. A name that resembles no option
 * may be a field of the program's own.
 * @throws CodedError `config.unknown_key`
 */
export function refuseMisspelt(given: object, known: readonly string[], where: string): void {
  for (const key of Object.keys(given)) {
    const meant = known.includes(key) ? undefined : nearest(key, known)
    if (meant !== undefined && !Object.hasOwn(given, meant)) throw unknownKey(key, where, known)
  }
}
