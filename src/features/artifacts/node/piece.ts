/** An artifact is sent in pieces, in order. A new version of it begins at offset 0 again. */
import { constants, open } from 'node:fs/promises'
import { z } from 'zod'
import { bytesSchema, CodedError, LIMITS } from '../../../base/index.ts'
import { isOpenFileInFolder } from '../../../os/index.ts'

export const artifactPieceSchema = z.object({
  /** The execution id, which consists of the task id and the lease id. */
  execution: z.string().max(LIMITS.idBytesMax),
  name: z.string().min(1),
  size: z.int().nonnegative(),
  offset: z.int().nonnegative(),
  bytes: bytesSchema,
})
export type ArtifactPiece = Omit<z.infer<typeof artifactPieceSchema>, 'execution'>

/**
 * Reads the whole file up front, because the task may rewrite it during the transfer. An oversized file is not read; it yields one empty
 * piece with its size, which the receiver refuses.
 * @param within the folder that must contain the file, checked because a running command may swap a subfolder for a symlink.
 * @throws the system error, including for a symbolic link.
 */
export async function readArtifactPieces(
  path: string,
  name: string,
  within?: string,
): Promise<readonly ArtifactPiece[]> {
  const file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK)
  try {
    if (within !== undefined && !isOpenFileInFolder(file.fd, within))
      throw new CodedError('files.changed', { path: name })
    const { size } = await file.stat()
    if (size === 0 || size > LIMITS.artifactBytesMax)
      return [{ name, size, offset: 0, bytes: new Uint8Array() }]
    const whole = await file.readFile()
    const step = LIMITS.artifactPieceBytesMax
    return Array.from({ length: Math.ceil(whole.length / step) }, (_, at) => ({
      name,
      size: whole.length,
      offset: at * step,
      bytes: whole.subarray(at * step, (at + 1) * step),
    }))
  } finally {
    await file.close()
  }
}
