/** Bundles the program: few large files load several times faster than a thousand small ones. */
import { copyFile, mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type Plugin, rolldown } from 'rolldown'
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
  'sandbox-main': 'src/features/guests/node/sandbox-main.ts',
}
const ENTRIES = { main: 'src/cli/main.ts', index: 'src/index.ts', ...PROCESSES }

export async function bundleProgram(root: string, folder: string): Promise<void> {
  const bundle = await rolldown({
    cwd: root,
    input: ENTRIES,
    platform: 'node',
    preserveEntrySignatures: 'allow-extension',
    external: ['koffi'],
    plugins: [databaseBinary],
  })
  const { output } = await bundle.generate({
    format: 'esm',
    // Everything but the entry of the shell lies in one folder, two levels below package.json like the sources that read it.
    entryFileNames: ({ name }) => (name === 'main' ? 'cli/main.js' : 'program/[name].js'),
    chunkFileNames: 'program/[name]-[hash].js',
    codeSplitting: {
      includeDependenciesRecursively: false,
      groups: [{ debugName: 'layers', name: chunkNames(root, Object.values(PROCESSES)) }],
    },
    comments: false,
  })
  const chunks = output.filter((file) => file.type === 'chunk')
  for (const name of ['cli', 'program']) await mkdir(join(folder, name), { recursive: true })
  for (const { fileName, code } of chunks) await writeFile(join(folder, fileName), narrow(withBuiltins(code)))
  await copyFile(join(root, 'src/features/ray/node/launcher.py'), join(folder, 'program/launcher.py'))
  const modules = [...chunks.flatMap(({ moduleIds }) => moduleIds), ...(await bundlePage(root, folder))]
  await writeFile(join(folder, 'LICENCES.txt'), licencesOf(modules))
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

/** V8 keeps a text in half the memory if all its characters are below U+0100. */
const narrow = (code: string): string =>
  code.replaceAll(/[^\0-\u00ff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)

/** LevelDB's JavaScript is bundled. Its machine code is loaded by a file that must stay beside it. */
const databaseBinary: Plugin = {
  name: 'database-binary',
  resolveId: (source, importer) =>
    source === './binding' && importer?.includes('/classic-level/') === true
      ? { id: 'classic-level/binding.js', external: true }
      : null,
}
