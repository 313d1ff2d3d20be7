/** The registries: what they list is used, what is used is listed, and every module says what it is for. */
import { importsOf } from './imports.ts'
import { moduleOf } from './layering.ts'
import type { Finding, TextFile } from './repository.ts'

/** Codes that no literal in `src` outside of their registry names. */
export function checkCodesUsed(
  codes: readonly string[],
  registry: string,
  files: readonly TextFile[],
): Finding[] {
  const named = matchesInSource(files, registry, /(['`])([\w.:-]+)\1/g)
  return codes.filter((code) => !named.has(code)).map((code) => `${registry}: nothing in src uses ${code}`)
}

/** Limits that nothing in `src` reads. */
export function checkLimitsUsed(
  limits: readonly string[],
  registry: string,
  files: readonly TextFile[],
): Finding[] {
  const read = matchesInSource(files, registry, /\b(LIMITS)\.(\w+)/g)
  return limits
    .filter((limit) => !read.has(limit))
    .map((limit) => `${registry}: nothing in src reads ${limit}`)
}

/** The second group of each match in `src`, outside of comments and of the registry itself. */
function matchesInSource(files: readonly TextFile[], registry: string, pattern: RegExp): ReadonlySet<string> {
  const comment = /^\s*\/\*[\s\S]*?\*\/|(^|\s)\/\/ .*$/gm
  return new Set(
    files
      .filter(({ path }) => path.startsWith('src/') && path.endsWith('.ts') && path !== registry)
      .flatMap(({ text }) => [...text.replace(comment, '').matchAll(pattern)].map((match) => match[2] ?? '')),
  )
}

/** Each module has an `index.ts` that begins with what the module is for. */
export function checkModuleIndexes(files: readonly TextFile[]): Finding[] {
  const modules = [...new Set(files.flatMap((file) => moduleOf(file.path) ?? []))]
  return modules.flatMap((module) => {
    const path = `src/${module}/index.ts`
    const face = files.find((file) => file.path === path)
    if (face === undefined) return [`${path}: missing`]
    return /^\/\*\*[\s\S]{20,}?\*\//.test(face.text)
      ? []
      : [`${path}: does not begin with what the room is for`]
  })
}

export interface Manifest {
  readonly dependencies: Readonly<Record<string, string>>
  readonly devDependencies: Readonly<Record<string, string>>
}

/**
 * Packages: exact versions; each with a line in the page about dependencies and no line without a package. The first table of
 * that page lists what the program imports, and what it needs at run time.
 */
export function checkDependencies(manifest: Manifest, page: string, files: readonly TextFile[]): Finding[] {
  const all = { ...manifest.dependencies, ...manifest.devDependencies }
  const listed = firstColumn(page)
  const ofProgram = firstColumn(page.split('\n## To build and test')[0] ?? '')
  const imported = importedPackages(files, /^src\//)
  const anywhere = importedPackages(files, /./)
  return [
    ...Object.entries(all)
      .filter(([, version]) => !/^\d+\.\d+\.\d+(-[\w.]+)?$/.test(version))
      .map(([name, version]) => `package.json: ${name} ${version} is no exact version`),
    ...Object.keys(all)
      .filter((name) => !listed.includes(name))
      .map((name) => `docs/internals/dependencies.md: no line for ${name}`),
    ...listed
      .filter((name) => !(name in all))
      .map((name) => `docs/internals/dependencies.md: ${name} is no dependency`),
    ...ofProgram
      .filter((name) => !imported.has(name) && !(name in manifest.dependencies))
      .map((name) => `docs/internals/dependencies.md: the program does not need ${name}`),
    ...[...imported]
      .filter((name) => listed.includes(name) && !ofProgram.includes(name))
      .map(
        (name) =>
          `docs/internals/dependencies.md: the program imports ${name}, which its table does not list`,
      ),
    ...[...anywhere].filter((name) => !(name in all)).map((name) => `package.json: ${name} is missing`),
  ]
}

/** Names in backquotes that begin a row of a table. */
function firstColumn(markdown: string): string[] {
  return [...markdown.matchAll(/^\| `([^`]+)`/gm)].map((match) => match[1] ?? '')
}

function importedPackages(files: readonly TextFile[], where: RegExp): Set<string> {
  return new Set(
    files
      .filter((file) => where.test(file.path))
      .flatMap((file) => importsOf(file).map(({ specifier }) => specifier))
      .filter((specifier) => !/^(\.|node:)/.test(specifier))
      .map((specifier) => /^(@[^/]+\/)?[^/]+/.exec(specifier)?.[0] ?? specifier),
  )
}
