/** The files that a package installs for `man` and for the completion of shells. */
import { mkdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { COMPLETION_SCRIPTS } from '../../src/cli/index.ts'
import { manualPages } from './manual.ts'

/** @param zshFolder Debian's zsh reads the functions of packages from another folder than the usual one. */
export async function addShellFiles(
  share: string,
  version: string,
  at: Date,
  zshFolder: 'site-functions' | 'vendor-completions',
): Promise<void> {
  const files = new Map<string, string | Buffer>([
    ['bash-completion/completions/populi', COMPLETION_SCRIPTS.bash],
    [`zsh/${zshFolder}/_populi`, COMPLETION_SCRIPTS.zsh],
    ['fish/vendor_completions.d/populi.fish', COMPLETION_SCRIPTS.fish],
  ])
  for (const [name, text] of await manualPages(version, at))
    files.set(`man/man1/${name}.gz`, gzipSync(text, { level: 9 }))
  for (const [path, content] of files) {
    await mkdir(dirname(join(share, path)), { recursive: true })
    await writeFile(join(share, path), content)
  }
}
