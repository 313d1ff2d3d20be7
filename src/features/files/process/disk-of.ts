import { statfsSync } from 'node:fs'

/** The size of the disk that holds `folder`, and what an ordinary account can still write to it. */
export function diskOf(folder: string): { readonly totalBytes: number; readonly freeBytes: number } {
  const { blocks, bavail, bsize } = statfsSync(folder)
  return { totalBytes: blocks * bsize, freeBytes: bavail * bsize }
}
