/** The interpreter and PATH for the Python programs of the tests and benchmarks. */
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'

/** `install.sh` makes it. */
export const PYTHON = join(import.meta.dirname, '../../node_modules/.cache/python/bin/python')
/** `install.sh` installs the packages with it. */
export const UV = join(import.meta.dirname, '../../node_modules/.cache/uv/bin/uv')

/** Puts `program` into `folder` as `populi`. Its pools get no environment, because the workers have this Python. @returns a `PATH` that finds it. */
export async function pathWithProgram(folder: string, program: string): Promise<string> {
  await mkdir(folder, { recursive: true })
  const script = `#!/bin/bash\nset -- "\${@/#--environment=*/--no-environment}"\nexec '${process.execPath}' -- '${program}' "$@"\n`
  await writeFile(join(folder, 'populi'), script, { mode: 0o755 })
  return `${folder}:${process.env['PATH']}`
}
