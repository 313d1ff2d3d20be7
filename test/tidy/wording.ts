/** What must not stand in the code: errors without a code, ways around the compiler, forgotten reminders, paths of one machine. */
import { RELEASES } from '../../bootstrap/testbeds/released/releases.ts'
import { type Finding, matchingLines, type TextFile } from './repository.ts'

const PRODUCTION = /^(src|bootstrap|simulations)\/.*\.tsx?$/
const CODE = /\.(tsx?|md)$/
const TEST = /^test\/.*\.ts$/
const NOT_MIGRATIONS = /^src\/(?!features\/migrations\/)/

const RELEASED = RELEASES.map(({ version }) => RegExp.escape(version.replace(/\.\d+$/, ''))).join('|')
const PAST_VERSION = new RegExp(
  `\\b(versions?|populi|before|since|until) (${RELEASED})(\\.\\d+)?\\b(?! s)|['"](${RELEASED})(\\.0)?['"]`,
  'i',
)

/** The linter finds `any`, tests that are skipped, and timers in tests. */
const RULES: readonly (readonly [where: RegExp, what: RegExp, why: string])[] = [
  [PRODUCTION, /\bthrow new (Type|Range)?Error\(/, 'a bare error: throw a CodedError, or assert'],
  [PRODUCTION, /@ts-(ignore|expect-error|nocheck)/, 'the compiler is told to look away'],
  [PRODUCTION, /\b(TODO|FIXME|XXX|HACK)\b/, 'a note to do something later: do it, or make an issue'],
  [
    CODE,
    /(^\s*(\/\*\*|\*|\/\/)|[a-z`)]\.) (Of|Whose|Whoever) [a-z]/,
    'a sentence that begins without its subject',
  ],
  [CODE, /\b(design|behaviour) §/, 'a citation that a reader of this repository cannot open'],
  [NOT_MIGRATIONS, PAST_VERSION, 'a past version: only the migrations know those'],
  [TEST, /^\s*(test|it|describe)\.(todo|fails)\b/, 'every test runs, or is removed'],
]

export const checkCode = (files: readonly TextFile[]): Finding[] =>
  files.flatMap((file) =>
    RULES.flatMap(([where, what, why]) => (where.test(file.path) ? matchingLines(file, what, why) : [])),
  )

/** What would tie the repository to the machine or the network where it was written. */
export function checkPortable(files: readonly TextFile[], placesHere: readonly string[]): Finding[] {
  const places = placesHere.map((place) => new RegExp(`(?<![\\w./~-])${RegExp.escape(place)}/`))
  return files.flatMap((file) => [
    ...places.flatMap((place) => matchingLines(file, place, 'a path of this machine')),
    ...matchingLines(
      file,
      /\bregistry\.[a-z-]+\.[a-z]+|^\s*registry\s*=/,
      'the address of a package registry',
    ),
    ...(file.path === 'package-lock.json'
      ? matchingLines(file, /"resolved": "https?:/, 'the lock file is tied to one registry')
      : []),
  ])
}
