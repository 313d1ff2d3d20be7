import { closeSync, openSync, readSync } from 'node:fs'
import { setImmediate as turn } from 'node:timers/promises'
import type { TLSSocket } from 'node:tls'
import { MiB } from '../../../base/index.ts'
import type { WantedFile } from '../core/index.ts'
import { blockBytes, type Tagger } from './blocks.ts'

/** Content is compared in steps, so that new content is received meanwhile. */
const STEP_BYTES = 2 * MiB

/** How many blocks of the file that lies here can be compared with those of the source. */
export function comparableBlocks({ entry, present }: WantedFile): number {
  if (present === undefined) return 0
  const block = blockBytes(entry.size)
  return present.size === entry.size
    ? Math.ceil(entry.size / block)
    : Math.floor(Math.min(present.size, entry.size) / block)
}

/** Sends the tags of all blocks that can be compared. A block is overwritten only after its tag has left. */
export async function sendTags(
  folder: string,
  files: readonly WantedFile[],
  tagOf: Tagger,
  socket: TLSSocket,
): Promise<void> {
  for (const file of files) {
    const { path, size } = file.entry
    const buffer = Buffer.allocUnsafe(Math.min(blockBytes(size), size))
    const descriptor = openSync(file.basis ?? `${folder}/${path}`, 'r')
    try {
      let tags: Buffer[] = []
      const blocks = comparableBlocks(file)
      for (let block = 0, read = 0; block < blocks && !socket.destroyed; block++) {
        const bytes = readSync(descriptor, buffer, 0, buffer.length, block * buffer.length)
        tags.push(tagOf(buffer.subarray(0, bytes)))
        read += bytes
        if (read < STEP_BYTES && block < blocks - 1) continue
        socket.write(Buffer.concat(tags))
        tags = []
        read = 0
        await turn()
      }
    } finally {
      closeSync(descriptor)
    }
  }
}
