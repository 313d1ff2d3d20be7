/**
 * Nothing is dead: what a file of `src` exports is imported by another file, what a module exports by a file outside of it, and every
 * file is reached from a program that is started.
 */
import { exportsOf, importsOf, resolve } from './imports.ts'
import { moduleOf } from './layering.ts'
import type { Finding, TextFile } from './repository.ts'

/** Started by a person or a browser, or imported by an embedding program, not by our code. */
const ENTRIES: readonly string[] = ['src/cli/main.ts', 'src/index.ts', 'src/features/dashboard/page/index.ts']

/** A path of a file in quotes, as in an import, or before a suffix that depends on how this program was started: `./x${suffix}`. */
const REFERENCE = /'(\.{1,2}\/[^'\n]+\.tsx?)'|`(\.{1,2}\/[\w/-]+)\$\{/g

export function checkDeadExports(files: readonly TextFile[]): Finding[] {
  const byPath = new Map(files.map((file) => [file.path, file]))
  const uses = files.flatMap(({ path: from, text }) =>
    importsOf({ path: from, text }).map(({ specifier, names }) => ({
      from,
      target: resolve(from, specifier),
      names,
    })),
  )
  return files.filter(isOurs).flatMap((file) => {
    const isFace = isModuleIndex(file.path)
    const taken = new Set(
      uses
        .filter(
          ({ from, target }) => target === file.path && !(isFace && moduleOf(from) === moduleOf(file.path)),
        )
        .flatMap(({ names }) => names),
    )
    if (taken.has('*')) return []
    const whom = isFace ? 'nobody outside of its room' : 'no other file'
    return exportsOf(file, byPath)
      .filter((name) => !taken.has(name))
      .map((name) => `${file.path}: ${whom} imports ${name}`)
  })
}

/** Files of `src` that no started program leads to: at best tests keep them busy. */
export function checkUnreachable(files: readonly TextFile[]): Finding[] {
  const byPath = new Map(files.map((file) => [file.path, file.text]))
  const reached = new Set<string>()
  const waiting = [...byPath.keys()].filter(
    (path) => ENTRIES.includes(path) || /^(bootstrap|simulations)\//.test(path),
  )
  for (let path = waiting.pop(); path !== undefined; path = waiting.pop()) {
    const text = byPath.get(path)
    if (text === undefined || reached.has(path)) continue
    reached.add(path)
    for (const [, quoted, started] of text.matchAll(REFERENCE))
      waiting.push(resolve(path, quoted ?? `${started}.ts`) ?? '')
  }
  return files
    .filter((file) => isOurs(file) && !isModuleIndex(file.path) && !reached.has(file.path))
    .map(({ path }) => `${path}: no program that is started leads to this file`)
}

/** A `.d.ts` file declares a package that brings no types. */
const isOurs = ({ path }: TextFile): boolean =>
  path.startsWith('src/') && /\.tsx?$/.test(path) && !path.endsWith('.d.ts') && !ENTRIES.includes(path)

const isModuleIndex = (path: string): boolean => /^src\/[^/]+\/index\.ts$/.test(path)
