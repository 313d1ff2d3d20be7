/** Chooses the ignored paths that are uploaded because the command names them (ADR 0133). */

import { realpathSync } from 'node:fs'
import { join } from 'node:path'
import { LIMITS, PROJECT_TOOLS, tryOrUndefined } from '../../../../base/index.ts'
import { ancestorFoldersOf } from '../../core/index.ts'
import { measure } from './excluded-paths.ts'

export class NamedInputs {
  /** The named paths of which the scan has taken an ignored file. */
  readonly used = new Set<string>()
  readonly files = new Set<string>()
  readonly tooLarge = new Set<string>()
  private readonly folder: string
  private readonly paths: ReadonlySet<string>
  private readonly above: ReadonlySet<string>
  private readonly fitting = new Map<string, boolean>()
  private bytesLeft: number = LIMITS.namedInputBytesMax

  constructor(folder: string, paths: readonly string[] = []) {
    this.folder = folder
    this.paths = new Set(paths)
    this.above = ancestorFoldersOf(paths)
  }

  /** Whether the scan must enter this ignored folder. */
  mayHave(path: string): boolean {
    return this.above.has(path) || this.findRoot(path) !== undefined
  }

  /** @returns whether this ignored file is uploaded. */
  take(path: string): boolean {
    const root = this.findRoot(path)
    if (root === undefined) return false
    this.used.add(root)
    this.files.add(path)
    return true
  }

  private findRoot(path: string): string | undefined {
    if (this.paths.size === 0) return undefined
    return [path, ...ancestorFoldersOf([path])].find((one) => this.paths.has(one) && this.fits(one))
  }

  /** A path is taken whole or not at all, because a part of a data set would give a wrong result without an error. */
  private fits(path: string): boolean {
    let fits = this.fitting.get(path)
    if (fits !== undefined) return fits
    const visited = [join(realpathSync(this.folder), path)]
    const isLink = tryOrUndefined(() => realpathSync(join(this.folder, path))) !== visited[0]
    const bytes = isLink ? undefined : tryOrUndefined(() => measure(visited, LIMITS.leftOutScansMax))
    const isSmall = bytes !== undefined && bytes <= this.bytesLeft
    if (!isSmall && !isLink) this.tooLarge.add(path)
    fits = isSmall && !visited.some((one) => PROJECT_TOOLS.envFiles.test(one))
    if (fits) this.bytesLeft -= bytes ?? 0
    this.fitting.set(path, fits)
    return fits
  }
}
