import { mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'

export function folderForTest(): string {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'populi-mesh-file-')))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  return folder
}

/** @returns the path of a `mesh.toml` in a folder of its own. */
export function meshFile(content: string | Uint8Array): string {
  const path = join(folderForTest(), 'mesh.toml')
  writeFileSync(path, content)
  return path
}
