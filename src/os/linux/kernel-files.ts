/** Reads files in which the kernel may or may not tell something. */
import { readdirSync, readFileSync } from 'node:fs'

export function textOf(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}

export function entriesOf(folder: string): readonly string[] {
  try {
    return readdirSync(folder)
  } catch {
    return []
  }
}

/** Where programs expect the kernel's file systems. */
export const KERNEL_FOLDERS = { procfs: '/proc', sysfs: '/sys' } as const
