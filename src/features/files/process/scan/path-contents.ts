/** Measures a path that could travel with a task, and notes what decides how. */

import { lstatSync, opendirSync, realpathSync, statSync } from 'node:fs'
import { isAtOrBelow, LIMITS, tryOrUndefined } from '../../../../base/index.ts'
import { readEnds } from '../../../../os/index.ts'
import { isMachineSpecificName, isPythonEnvironment, mayBeScript, mayMention } from '../../core/index.ts'

export interface PathContents {
  bytes: number
  files: number
  /** The walk has stopped at its limit. */
  isPartial: boolean
  hasObjects: boolean
  hasCheckpoints: boolean
  /** The links that lead out of the path. */
  readonly links: string[]
  /** The uppermost files that could name other paths. */
  readonly texts: string[]
}

const OBJECT_NAME = /\.(o|obj|a|so(\.[\d.]+)?|dylib|py[cod]|rlib)$/
/** ELF, Mach-O and its universal form, and the archives of `ar`. */
const OBJECT_HEADER = /^(7f454c46|c[ef]faedfe|cafebabe|213c6172)/
const CHECKPOINT_NAME =
  /(\.ckpt|\.safetensors|\.keras|(last|best|model|ckpt|checkpoint|epoch|step)[^/]*\.(pth?|bin|tar|h5))$/i

/** Compiled code belongs to one machine. The content decides, since `.obj` is also a format of meshes. */
const isCompiled = (place: string): boolean =>
  /\.py[co]$/.test(place) ||
  OBJECT_HEADER.test(tryOrUndefined(() => readEnds(place, 4, 4).toString('hex')) ?? '')

/** Walks breadth first, and follows only a link at `root` itself. @param isOver gets the number of entries seen. */
export function measurePath(root: string, isOver: (seen: number) => boolean): PathContents {
  const found: PathContents = {
    ...{ bytes: 0, files: 0, isPartial: false, hasObjects: false, hasCheckpoints: false },
    ...{ links: [], texts: [] },
  }
  const add = (place: string, size: number): void => {
    found.files++
    found.bytes += size
    found.hasObjects ||= (place === root || OBJECT_NAME.test(place)) && isCompiled(place)
    found.hasCheckpoints ||= CHECKPOINT_NAME.test(place)
    const isText =
      place === root ? mayBeScript(place) : mayMention(place) && !place.includes('/.', root.length)
    if (isText && found.texts.length < LIMITS.inputCrowdMax) found.texts.push(place)
  }
  const stats = statSync(root)
  if (!stats.isDirectory()) add(root, stats.size)
  const [folders, real] = [stats.isDirectory() ? [root] : [], realpathSync(root)]
  let seen = 0
  for (const folder of folders) {
    // One folder may have a million names.
    using names = tryOrUndefined(() => opendirSync(folder, { bufferSize: 1024 }))
    const below: string[] = []
    for (let one = names?.readSync(); one; one = names?.readSync()) {
      if (isOver(++seen)) return { ...found, isPartial: true }
      const place = `${folder}/${one.name}`
      if (isPythonEnvironment([one.name])) below.push('')
      else if (one.isDirectory() && !isMachineSpecificName(one.name)) below.push(place)
      else if (one.isFile()) add(place, lstatSync(place, { throwIfNoEntry: false })?.size ?? 0)
      else if (one.isSymbolicLink() && !isAtOrBelow(tryOrUndefined(() => realpathSync(place)) ?? real, real))
        found.links.push(place)
    }
    if (!below.includes('')) for (const place of below) folders.push(place)
  }
  return found
}
