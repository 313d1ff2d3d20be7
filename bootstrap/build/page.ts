/** Bundles the page of `populi dashboard` for browsers. */
import { copyFile, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { rolldown } from 'rolldown'

const STYLES = ['look.css', 'layout.css', 'dialogs.css']

/** @returns the paths of all bundled files. */
export async function bundlePage(root: string, folder: string): Promise<readonly string[]> {
  const bundle = await rolldown({
    cwd: root,
    input: 'src/features/dashboard/page/index.ts',
    platform: 'browser',
    // The page takes a few functions from `base`. The rest of it is left out, with the parts of Node.js that it needs.
    external: /^node:/,
    treeshake: { moduleSideEffects: false },
  })
  const { output } = await bundle.write({ file: join(folder, 'page/page.js'), format: 'esm', minify: true })
  const styles = await Promise.all(
    STYLES.map((name) => readFile(join(root, 'src/features/dashboard/page', name))),
  )
  await writeFile(join(folder, 'page/page.css'), styles)
  await copyFile(join(root, 'src/features/dashboard/page/index.html'), join(folder, 'page/index.html'))
  return output[0].moduleIds
}
