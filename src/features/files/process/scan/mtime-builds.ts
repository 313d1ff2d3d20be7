/** Detects folders that use `make` or other tools that compare modification times to decide what to rebuild (ADR 0099). */
import { readFileSync } from 'node:fs'
import { LIMITS, MiB, tryOrUndefined } from '../../../../base/index.ts'
import { type Entry, isFile } from '../../core/index.ts'

/** Build files and sources that indicate an mtime-based build tool. */
const BUILD_FILE =
  /(^|\/)(((gnu)?make|snake|rake|task|jam)file(\.[\w.-]+)?|cmakelists\.txt|meson\.build|cargo\.toml|(pom|build)\.xml|tsconfig\.json)$|\.(mk|make?|smk|ninja|pyx|csproj|c|cc|cpp|cu|f90)$/i
const SCRIPT = /(\.((ba|z)?sh|py|ipynb|r|jl|rb|pl|[cm]?js)|justfile)$/i
/** Matches `test -nt`, `find -newer`, `stat -c %Y`, and comparisons of an mtime, but not sorting by it. */
const TIME_COMPARISON = /\s(-nt|-ot|-newer|-c %Y)\s|mtime[^\n]{0,80}?[^-=][<>]|\s[<>]=? [^\n]{0,80}?mtime/

/** Whether the folder has a build file, or a script that compares mtimes. @param sinceUnixMs skips older scripts, which were already searched. */
export function usesMtimeBasedBuilds(folder: string, entries: readonly Entry[], sinceUnixMs = 0): boolean {
  const comparesTimes = (entry: Entry): boolean =>
    isFile(entry) &&
    entry.ctimeMs >= sinceUnixMs - LIMITS.folderFreshMs &&
    entry.size <= MiB &&
    ((entry.isExecutable && !entry.path.includes('.')) || SCRIPT.test(entry.path)) &&
    TIME_COMPARISON.test(tryOrUndefined(() => readFileSync(`${folder}/${entry.path}`, 'latin1')) ?? '')
  return entries.some(({ path }) => BUILD_FILE.test(path)) || entries.some(comparesTimes)
}
