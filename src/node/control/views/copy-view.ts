/** `populi cp`: files that are copied from one machine to another. */
import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'
import { absent, count, list, nodeIdField, optional, text } from './fields.ts'

const end = z.object({
  /** A machine, or the id of a task. Absent: this machine, with an absolute path. */
  node: absent(text),
  path: text.max(LIMITS.copyPathCharsMax).regex(/^[^\0]*$/, 'must not contain NUL'),
})

export const copyRequestSchema = z.object({ from: end, to: end })
export type CopyRequestView = z.infer<typeof copyRequestSchema>

const moved = { files: count, bytes: count }

export const copyNoticeSchema = z.discriminatedUnion('type', [
  z.object({ type: z.literal('progress'), ...moved, filesTotal: count, bytesTotal: count }),
  /** The node cannot be reached. The copy goes on when it is back. */
  z.object({ type: z.literal('waiting'), node: nodeIdField }),
  /** The last notice: what has travelled, and where it lies. */
  z.object({
    ...{ type: z.literal('copied'), ...moved, from: nodeIdField, to: nodeIdField, path: text },
    /** Files that the target had already. */
    unchanged: optional(count),
    /** Links that lead nowhere, sockets and devices. */
    skipped: optional(list(text)),
  }),
])
export type CopyNotice = z.infer<typeof copyNoticeSchema>
