import { lstatSync, readdirSync } from 'node:fs'
import { LIMITS } from '../../../../base/index.ts'
import type { ScanSummary } from '../operations.ts'

export type LeftOutPath = ScanSummary['leftOut'][number]

/** If more paths than this are excluded for the same reason, they are reported as one pattern. */
const LISTED_SINGLY_MAX = 3

interface Group {
  readonly told: Omit<LeftOutPath, 'bytes'>
  readonly paths: string[]
  count: number
}

/** Collects the paths that a scan excludes, and adds up their sizes where that is cheap. */
export class ExcludedPathCollector {
  private readonly groups = new Map<string, Group>()

  /** Records an excluded path. `told` has the reason, and the pattern under which such paths are grouped in the report. */
  add(path: string, told: Omit<LeftOutPath, 'bytes'>): void {
    const key = `${told.because} ${told.by ?? ''} ${told.path}`
    const group = this.groups.get(key) ?? { told, paths: [], count: 0 }
    this.groups.set(key, group)
    group.count++
    if (group.paths.length < LIMITS.leftOutScansMax) group.paths.push(path)
  }

  list(folder: string): LeftOutPath[] {
    let statsLeft: number = LIMITS.leftOutScansTotalMax
    return [...this.groups.values()].flatMap(({ told, paths, count }) => {
      const isTogether = count > LISTED_SINGLY_MAX
      const parts = isTogether ? [paths] : paths.map((path) => [path])
      return parts.map((part) => {
        const size = new Size(Math.min(statsLeft, LIMITS.leftOutScansMax))
        for (const path of part) size.add(`${folder}/${path}`)
        statsLeft -= size.stats
        const isKnown = !size.isCut && part.length === (isTogether ? count : 1)
        return {
          ...told,
          path: isTogether ? told.path : part.join(),
          ...(isKnown ? { bytes: size.bytes } : {}),
        }
      })
    })
  }
}

class Size {
  bytes = 0
  stats = 0
  isCut = false
  private readonly statsMax: number

  constructor(statsMax: number) {
    this.statsMax = statsMax
  }

  add(path: string): void {
    if (this.stats >= this.statsMax) this.isCut = true
    if (this.isCut) return
    this.stats++
    try {
      const found = lstatSync(path)
      if (found.isDirectory()) for (const name of readdirSync(path)) this.add(`${path}/${name}`)
      else this.bytes += found.size
    } catch {
      // Report the size as unknown. An unreadable path is no error here, because it is not uploaded.
      this.isCut = true
    }
  }
}
