/** Bundles the program: few large files load several times faster than a thousand small ones. */

import { copyFile, mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type CodeSplittingGroup, type OutputChunk, type Plugin, rolldown } from 'rolldown'
import { splitIntoCachedScript } from './cached-script.ts'
import { chunkNames } from './chunks.ts'
import { licencesOf } from './licences.ts'
import { bundlePage } from './page.ts'

/**
 * A node starts these as processes, and looks for them in the folder of the file that starts them.
 */
const PROCESSES = {
  'guardian-main': 'src/exec/guardian-main.ts',
  'host-main': 'src/exec/functions/host-main.ts',
  'probe-main': 'src/gpu/probe-main.ts',
  'files-main': 'src/features/files/process/files-main.ts',
  'download-main': 'src/features/environments/node/download-main.ts',
  'sandbox-main': 'src/features/guests/node/sandbox-main.ts',
}
const ENTRIES = { main: 'src/cli/main.ts', index: 'src/index.ts', 'code-cache': 'src/cli/code-cache.ts' }

export async function bundleProgram(root: string, folder: string): Promise<void> {
  // The processes get their own bundle. Modules that they shared with the command line would split its one file into twenty.
  const bundles = await Promise.all([
    bundleEntries(root, ENTRIES, [{ debugName: 'layers', name: chunkNames(root) }]),
    bundleEntries(root, PROCESSES, []),
  ])
  const chunks = bundles.flat()
  for (const name of ['cli', 'program']) await mkdir(join(folder, name), { recursive: true })
  for (const { fileName, code, moduleIds } of chunks) {
    const has = (path: string): boolean => moduleIds.includes(join(root, path))
    const text = escapeNonAscii(
      withBuiltins(has('src/base/limits.ts') ? withRegistriesAsHashTables(code) : code),
    )
    const split = has('src/cli/cli.ts') ? splitIntoCachedScript(text) : undefined
    if (split !== undefined) await writeFile(join(folder, 'program', split.name), split.script)
    await writeFile(join(folder, fileName), split?.module ?? text)
  }
  await copyFile(join(root, 'src/features/ray/node/launcher.py'), join(folder, 'program/launcher.py'))
  const modules = [...chunks.flatMap(({ moduleIds }) => moduleIds), ...(await bundlePage(root, folder))]
  await writeFile(join(folder, 'LICENCES.txt'), licencesOf(modules))
}

async function bundleEntries(
  root: string,
  input: Record<string, string>,
  groups: CodeSplittingGroup[],
): Promise<OutputChunk[]> {
  const bundle = await rolldown({
    cwd: root,
    input,
    platform: 'node',
    // The oldest Node.js that `engines` in package.json accepts. It has no `using`.
    transform: { target: 'node26' },
    preserveEntrySignatures: 'allow-extension',
    external: ['koffi'],
    plugins: [databaseBinary],
  })
  const { output } = await bundle.generate({
    format: 'esm',
    // Everything but the entry of the shell lies in one folder, two levels below package.json like the sources that read it.
    entryFileNames: ({ name }) => (name === 'main' ? 'cli/main.js' : 'program/[name].js'),
    chunkFileNames: 'program/[name]-[hash].js',
    codeSplitting: groups.length === 0 || { includeDependenciesRecursively: false, groups },
    comments: false,
  })
  return output.filter((file) => file.type === 'chunk')
}

/**
 * An `import` of a Node.js module reads everything that it exports, and so loads parts that nobody uses: with `node:crypto` and `node:fs` alone, 18
 * internal files. Here the program takes only what it names.
 */
const withBuiltins = (code: string): string =>
  code.replaceAll(
    /^import (?:\* as )?([\w$]+)?(?:, )?(\{.*\})? ?from "(node:[^"]+)";$/gm,
    (_, whole: string | undefined, names: string | undefined, name: string) => {
      // A dependency may import `node:process` under the name of the global.
      const builtin = `globalThis.process.getBuiltinModule("${name}")`
      const first = whole === undefined ? [] : [`${whole} = ${builtin}`]
      const rest = names === undefined ? [] : [`${names.replaceAll(' as ', ': ')} = ${whole ?? builtin}`]
      return `const ${[...first, ...rest].join(', ')};`
    },
  )

/**
 * V8 copies the layout of an object for each property that a spread adds, which takes 25 ms for these two registries. An object without a
 * prototype is a hash table from the start. In the sources, TypeScript would take `__proto__` for an entry.
 */
const withRegistriesAsHashTables = (code: string): string =>
  code.replaceAll(/^const (?:LIMITS|ERRORS) = \{$/gm, '$& __proto__: null,')

/** ASCII needs no decoding, and V8 keeps it in half the memory. */
const escapeNonAscii = (code: string): string =>
  code.replaceAll(/[\u0080-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)

/** LevelDB's JavaScript is bundled. Its machine code is loaded by a file that must stay beside it. */
const databaseBinary: Plugin = {
  name: 'database-binary',
  resolveId: (source, importer) =>
    source === './binding' && importer?.includes('/classic-level/') === true
      ? { id: 'classic-level/binding.js', external: true }
      : null,
}
