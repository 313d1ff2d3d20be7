/** Remembers the latest small results in memory. They come back as inputs of the next commands, in each copy of their folder. */
import { LIMITS, tryOrUndefined } from '../../../../base/index.ts'
import { type FileEntry, isFile } from '../../core/index.ts'
import { ServedTree } from '../transfer/served-tree.ts'
import type { StoredFileTree } from '../tree-manifests.ts'

/** A submitter lists a result with the stamps that it had here, except for the modification time. */
const keyOf = (folder: string, { path, size, ctimeMs, ino }: FileEntry): string =>
  `${folder} ${size} ${ctimeMs} ${ino} ${path}`

export class RecentResults {
  private readonly files = new Map<string, { folder: string; ctimeMs: number; content: Buffer }>()

  /** @param folder the id of a user's folder. Commands of other folders never get these files. */
  add(folder: string, results: StoredFileTree): void {
    const small = results.entries.filter(isFile).filter(({ size }) => size <= LIMITS.attachedBytesMax)
    const tree = new ServedTree({ ...results, hash: '' })
    for (const entry of small.slice(0, LIMITS.attachedFilesMax / 8)) {
      const content = tryOrUndefined(() => tree.read(entry))
      if (content) this.files.set(keyOf(folder, entry), { folder, ctimeMs: entry.ctimeMs, content })
    }
    for (const key of this.files.keys()) if (this.files.size > LIMITS.attachedFilesMax) this.files.delete(key)
  }

  find(folder: string, entry: FileEntry): Buffer | undefined {
    return this.files.get(keyOf(folder, entry))?.content
  }

  listChangeTimes(folder: string): number[] {
    return [...this.files.values()].flatMap((one) => (one.folder === folder ? one.ctimeMs : []))
  }
}
