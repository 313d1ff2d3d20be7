/** Matches placeholders such as `{}` and `{.}`, which `--each` fills in from the input line. They work as in GNU parallel. */

const PLACEHOLDER = /\{(|\.|\/|\/\/|\/\.|#)\}/g

const lastName = (path: string): string => path.replace(/^.*\//s, '')
const withoutExtension = (path: string): string => path.replace(/\.[^./]*$/, '')

export const hasPlaceholder = (word: string): boolean => word.search(PLACEHOLDER) >= 0

export function expandPlaceholders(word: string, line: string, index: number): string {
  const values: Readonly<Record<string, string>> = {
    '.': withoutExtension(line),
    '/': lastName(line),
    '//': line.includes('/') ? line.replace(/\/+[^/]*$/, '') || '/' : '.',
    '/.': withoutExtension(lastName(line)),
    '#': String(index),
  }
  return word.replace(PLACEHOLDER, (_, name: string) => values[name] ?? line)
}
