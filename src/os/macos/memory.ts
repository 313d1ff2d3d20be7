import { freemem } from 'node:os'
import { cacheProgramOutput, isMacos } from './programs.ts'

const vmStat = cacheProgramOutput('vm_stat', [])

/** The memory that a new program can get. On macOS, `freemem` counts only unused pages, of which the file cache leaves almost none. */
export const hostAvailableMemoryBytes = (): number =>
  (isMacos() ? parseVmStatAvailableBytes(vmStat()) : undefined) ?? freemem()

/** @param text the output of `vm_stat`. */
export function parseVmStatAvailableBytes(text: string): number | undefined {
  const [, pageBytes] = /page size of (\d+) bytes/.exec(text) ?? []
  if (pageBytes === undefined) return undefined
  const counts = [...text.matchAll(/^Pages (?:free|inactive|speculative): +(\d+)/gm)]
  return counts.reduce((sum, [, pages]) => sum + Number(pages), 0) * Number(pageBytes)
}
