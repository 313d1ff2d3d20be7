/**
 * The messages between a node and its files process, apart from the operations in `operations/`. Both are the same version of this program
 * (ADR 0141), so requests and results have types, and no schemas.
 */
import { z } from 'zod'
import { isErrorCode } from '../../../base/index.ts'

/** The id, port and key with which another machine downloads a served tree. The key is 32 random bytes. */
export const servedTreeAccessSchema = z.strictObject({
  id: z.string().regex(/^[\w-]{1,64}$/),
  port: z.int().min(1).max(65_535),
  key: z.string().regex(/^[\w-]{43}$/),
})
export type ServedTreeAccess = z.infer<typeof servedTreeAccessSchema>

/** Begins the id of a save whose command still runs. */
export const RUNNING_SAVE = 'running'

/** Where to download a served tree. The `hosts` are tried in parallel, and the first to answer is used. */
export interface TransferSource extends Readonly<ServedTreeAccess> {
  readonly hosts: readonly string[]
  /** A local port that tunnels to the same source. It is tried last, because it is slower. */
  readonly tunnelPort?: number | undefined
  /** The reply to a hello that went through the nodes, in base64. */
  readonly opening?: string | undefined
}

const count = z.int().min(0)

export const progressSchema = z.strictObject({
  files: count,
  filesTotal: count,
  bytes: count,
  bytesTotal: count,
})
export type Progress = z.infer<typeof progressSchema>

/** A message from the node to the files process. */
export type FilesIpcRequest =
  | { readonly kind: 'call'; readonly call: number; readonly operation: string; readonly request: unknown }
  | { readonly kind: 'abort'; readonly call: number }

/** A message from the files process to the node. Its progress and its errors may quote another machine. */
export const filesIpcResponseSchema = z.discriminatedUnion('kind', [
  /** Results are deferred, so the process must not be stopped for being idle. */
  z.strictObject({ kind: z.literal('busy') }),
  z.strictObject({ kind: z.literal('progress'), call: count, progress: progressSchema }),
  z.strictObject({ kind: z.literal('result'), call: count, result: z.unknown() }),
  z.strictObject({
    kind: z.literal('error'),
    call: count,
    error: z.strictObject({ code: z.string().refine(isErrorCode), message: z.string(), hint: z.string() }),
  }),
])
export type FilesIpcResponse = z.infer<typeof filesIpcResponseSchema>
