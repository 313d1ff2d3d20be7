/** Parses the name of a named path, such as `@photos`. Each machine maps the name to its own local path (docs/guides/mesh-file.md). */
import { CodedError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import { listKind } from './list.ts'
import { Refused, wordKind } from './value.ts'

export const pathNameKind = wordKind(
  `1 to ${LIMITS.pathNameCharsMax} letters from a to z, digits, hyphens and underscores`,
  (text) => {
    const name = text.replace(/^@/, '')
    return /^[a-z\d][\w-]*$/i.test(name) && name.length <= LIMITS.pathNameCharsMax ? name : new Refused()
  },
)

export const pathNamesKind = listKind(pathNameKind, {
  accepts: `up to ${LIMITS.pathsMax} names from [paths] in populi.toml, such as photos`,
  max: LIMITS.pathsMax,
  splitsAtSpaces: true,
})

export const PATH_VARIABLE_PREFIX = 'POPULI_PATH_'

export const pathVariableName = (name: string): string =>
  PATH_VARIABLE_PREFIX + name.toUpperCase().replaceAll('-', '_')

/** Matches a named path in an argument: `@photos`, `@photos/2026`, `--from=@photos` or Docker's `@photos:/data`. */
const REFERENCE = /^([\w.-]+=)?@([\w-]+)(?=$|[/:])/

/** Extracts `photos` from an argument such as `@photos/2026`, whether or not the task has declared the path. */
export const parsePathReference = (word: string): string | undefined => REFERENCE.exec(word)?.[2]

export function expandNamedPath(word: string, paths: ReadonlyMap<string, string>): string {
  return word.replace(REFERENCE, (whole, option: string | undefined, name: string) =>
    paths.has(name) ? `${option ?? ''}${paths.get(name)}` : whole,
  )
}

/** Parses `NAME:TARGET[:ro]`. @throws CodedError `input.invalid` */
export function parsePathMount(text: string): { name: string; target: string; isReadOnly: boolean } {
  const [, name, target, mode] = /^@?([\w-]+):((?:\/[^/:\p{Cc}]+)+)\/?(?::(ro|rw))?$/u.exec(text) ?? []
  if (name !== undefined && target !== undefined && !/\/\.\.?(\/|$)|^\/\.populi(\/|$)/.test(target))
    return { name, target, isReadOnly: mode === 'ro' }
  const accepts =
    'a name from [paths] and an absolute path in the container, such as data:/data or data:/data:ro'
  throw new CodedError('input.invalid', { field: '--path', got: text, accepts })
}
