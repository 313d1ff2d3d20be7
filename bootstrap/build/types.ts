/** Writes the types of the library into one file that imports no package, so that programs need none to use them. */
import { execFile } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { rolldown } from 'rolldown'
import { dts } from 'rolldown-plugin-dts'

export async function bundleTypes(root: string, folder: string): Promise<void> {
  // In the repository, because the files import packages from its `node_modules`.
  const declarations = await mkdtemp(join(root, 'node_modules/.types-'))
  try {
    const compiler = join(root, 'node_modules/typescript/bin/tsc')
    const options = ['-p', join(root, 'tsconfig.build.json'), '--outDir', declarations]
    await promisify(execFile)(process.execPath, [compiler, ...options])
    const bundle = await rolldown({
      cwd: root,
      input: join(declarations, 'index.d.ts'),
      // The types of the library use no package but zod, and not its translations.
      external: (id) => (/^[@a-z]/.test(id) && !id.startsWith('zod')) || id.includes('/locales/'),
      treeshake: { moduleSideEffects: 'no-external' },
      plugins: [dts({ dtsOnly: true, generator: 'oxc', resolver: 'oxc' })],
    })
    await bundle.write({ dir: folder, format: 'esm' })
  } finally {
    await rm(declarations, { recursive: true, force: true })
  }
}
