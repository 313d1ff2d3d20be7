/** Facts about the Windows Subsystem for Linux, version 2. */
import { existsSync } from 'node:fs'
import { release } from 'node:os'
import { join } from 'node:path'
import { listKernelFolder } from './kernel-files.ts'

/** Microsoft's kernel releases end in `-microsoft-standard-WSL2`. With a custom kernel, WSL is detected by its socket folder. */
export const isWsl = (): boolean => /microsoft.*WSL2/i.test(release()) || existsSync('/run/WSL')

/**
 * The paths of `.wslconfig` in the profiles of Windows that this account may read, which is usually one.
 * @returns `undefined` when drive C is not mounted at its usual place.
 */
export function wslConfigFiles(profiles = '/mnt/c/Users'): readonly string[] | undefined {
  const paths = listKernelFolder(profiles).map((name) => join(profiles, name, '.wslconfig'))
  return paths.length === 0 ? undefined : paths.filter((path) => existsSync(path))
}
