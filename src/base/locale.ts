/** The user's locale travels in one variable, because a worker must not set a locale that it lacks. */

export const LOCALE_VARIABLE = 'POPULI_LOCALE'

/** Each is passed as it is, so that `LANG=C sort` in a script works as at home. */
export const LOCALE_NAMES: readonly string[] = [
  'LANG',
  ...['ALL', 'COLLATE', 'CTYPE', 'MESSAGES', 'MONETARY', 'NUMERIC', 'TIME'].map((name) => `LC_${name}`),
]

type Locale = Readonly<Record<string, string>>

export function formatLocale(env: Readonly<Record<string, string | undefined>>): string {
  // macOS has a locale named `UTF-8`.
  const values = LOCALE_NAMES.map((name) => [name, env[name] === 'UTF-8' ? 'C.UTF-8' : env[name]])
  return values
    .flatMap(([name, value]) => (value || name === 'LANG' ? `${name}=${value || 'C'}` : []))
    .join(' ')
}

/** The text is another machine's word, and a value becomes the name of a folder. */
export const parseLocale = (text: string): Locale =>
  Object.fromEntries(
    Array.from(
      text.matchAll(/(?<!\S)(\w+)=(\w[\w.@-]{0,63})(?!\S)/g),
      ([, name = '', value = '']) => [name, value] as const,
    ).filter(([name]) => LOCALE_NAMES.includes(name)),
  )
