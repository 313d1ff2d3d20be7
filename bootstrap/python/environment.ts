/** The interpreter and PATH for the Python programs of the tests and benchmarks. */
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'

/** `install.sh` makes it. */
export const PYTHON = join(import.meta.dirname, '../../node_modules/.cache/python/bin/python')

/** Puts `program` into `folder` as `populi`. @returns a `PATH` that finds it. */
export async function pathWithProgram(folder: string, program: string): Promise<string> {
  await mkdir(folder, { recursive: true })
  const script = `#!/bin/sh\nexec '${process.execPath}' -- '${program}' "$@"\n`
  await writeFile(join(folder, 'populi'), script, { mode: 0o755 })
  return `${folder}:${process.env['PATH']}`
}
