/**
 * The imports of our TypeScript files, as far as the rules about them need. Lines are enough to find them, without a parser: Biome formats every
 * file, so an import or export begins a line, and its path ends one.
 */
import { posix } from 'node:path'
import type { TextFile } from './repository.ts'

/** One `import … from`, `export … from` or `import('…')`. */
export interface Import {
  readonly specifier: string
  /** The names that are taken; `*` stands for all of them. */
  readonly names: readonly string[]
  readonly isOfTypes: boolean
  readonly line: number
}

const STATEMENT = /^(?:import|export)( type)? (?:([\w$,{}*\s]+) from )?'([^'\n]+)'$/gm
const CALL = /\bimport\('([\w@.:/-]+)'\)/g

export function importsOf({ path, text }: TextFile): readonly Import[] {
  if (!/\.tsx?$/.test(path)) return []
  const lineAt = (index: number): number => text.slice(0, index).split('\n').length
  return [
    ...[...text.matchAll(STATEMENT)].map(({ 1: type, 2: clause = '', 3: specifier = '', index }) => ({
      specifier,
      names: namesIn(clause).map(([name]) => name),
      isOfTypes: type !== undefined,
      line: lineAt(index),
    })),
    ...[...text.matchAll(CALL)].map(({ 1: specifier = '', index }) => ({
      specifier,
      names: ['*'],
      isOfTypes: false,
      line: lineAt(index),
    })),
  ]
}

/**
 * What the file exports, under the names that others import. `export *` stands for the exports of that other file. No import takes the
 * name `default`: we have no default exports, and a new one is reported as unused.
 */
export function exportsOf(file: TextFile, files: ReadonlyMap<string, TextFile>): readonly string[] {
  const declared =
    /^export (?:(?:async|abstract) )?(?:(?:function\*?|class|const|let|type|interface|enum) (\w+)|default\b)/gm
  const listed = /^export (?:type )?(\{[^}]*\})/gm
  const all = /^export \* from '([^'\n]+)'$/gm
  return [
    ...[...file.text.matchAll(declared)].map(([, name = 'default']) => name),
    ...[...file.text.matchAll(listed)].flatMap(([, list = '']) => namesIn(list).map(([, alias]) => alias)),
    ...[...file.text.matchAll(all)].flatMap(([, specifier = '']) => {
      const origin = files.get(resolve(file.path, specifier) ?? '')
      return origin === undefined ? [] : exportsOf(origin, files)
    }),
  ]
}

/** The two names of each import in `a, { type b, c as d }`: at its origin, and here. */
function namesIn(clause: string): readonly (readonly [name: string, alias: string])[] {
  return clause
    .split(/[{},]/)
    .map((part) => part.trim().replace(/^type /, ''))
    .filter((part) => part !== '')
    .map((part) => {
      const [name = '', alias = name] = part.split(' as ')
      return [name, alias] as const
    })
}

/** The path in the repository that a relative `specifier` of the file at `from` means. */
export function resolve(from: string, specifier: string): string | undefined {
  if (!specifier.startsWith('.')) return undefined
  return posix.join(posix.dirname(from), specifier)
}
