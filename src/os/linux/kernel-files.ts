/** Reads optional kernel files. A missing or unreadable file or folder counts as empty. */
import { readdirSync, readFileSync } from 'node:fs'

export function readKernelFile(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}

export function listKernelFolder(folder: string): readonly string[] {
  try {
    return readdirSync(folder)
  } catch {
    return []
  }
}

/** The standard mount points of procfs and sysfs. */
export const KERNEL_FOLDERS = { procfs: '/proc', sysfs: '/sys' } as const

/** The switches with which distributions forbid user namespaces. */
export const readUserNamespaceSettings = (): string[] =>
  [
    'kernel/apparmor_restrict_unprivileged_userns',
    'kernel/unprivileged_userns_clone',
    'user/max_user_namespaces',
  ].map((name) => readKernelFile(`/proc/sys/${name}`))
