/** What two nodes say to each other about files. The files themselves travel between the files processes. */
import { z } from 'zod'
import { LIMITS } from '../../base/index.ts'
import { progressSchema, servedSchema } from '../../files/index.ts'

export const METHODS = {
  /** Both go to the node that has the files. `release` says that the other one has them now. */
  serve: 'files.serve',
  release: 'files.release',
  /** Asks a worker where a path of an execution lies. */
  locate: 'files.locate',
  /** Goes to a worker of version 0.2, or comes from such a submitter. */
  checkpoints: 'files.checkpoints',
  /** Both go to the node that is to get files by `populi cp`. A repeated `copy` asks how far it is. */
  copy: 'files.copy',
  endCopy: 'files.end_copy',
  /** Asks what a node keeps of folders and results. */
  kept: 'files.kept',
} as const

const id = z.string().min(1).max(LIMITS.idBytesMax)
/** As a person has typed it. */
const path = z.string().max(LIMITS.copyPathCharsMax)

/** One name and no path, because it becomes a part of one. */
const name = z
  .string()
  .max(LIMITS.fileNameBytesMax)
  .regex(/^(?!\.{0,2}$)[^/\0]+$/)

/** A path within a folder. */
const inside = path.refine((text) => !text.split('/').includes('..'), 'must not lead out of the folder')

/** A path may begin with `../`, because commands write beside their folder too. */
export const locateRequest = z.object({
  ...{ workspace: id, execution: id },
  path: path.refine(
    (text) => inside.safeParse(text.replace(/^\.\.\//, '')).success,
    'must not lead out of the copy',
  ),
})
export const locateAnswer = z.object({ path })

export const checkpointsRequest = z.object({ execution: id })
export const checkpointsAnswer = z.object({
  settled: z.array(z.object({ name, stamp: z.string().max(LIMITS.idBytesMax) })).max(LIMITS.checkpointsMax),
})

export const treeRequest = z.discriminatedUnion('kind', [
  /** The folder that goes along with a task of the asked node. */
  z.object({ kind: z.literal('sent'), task: id }),
  /** What an execution at the asked node has made. */
  z.object({ kind: z.literal('held'), execution: id, isHome: z.boolean().optional() }),
  /** The same while it runs. */
  z.object({ kind: z.literal('made'), execution: id }),
  /** Its complete checkpoints. */
  z.object({ kind: z.literal('complete'), execution: id, below: inside }),
  /** Version 0.2: one checkpoint of a running execution at the asked node. */
  z.object({ kind: z.literal('checkpoint'), execution: id, name }),
  /** The checkpoints that the asked node has kept for a task of its own. */
  z.object({ kind: z.literal('checkpoints'), task: id }),
  /** A file or folder of the asked node. `copy` names the copy for which it is needed. */
  z.object({ kind: z.literal('path'), path, copy: id }),
])
export type TreeRequest = z.output<typeof treeRequest>
export type PathRequest = Extract<TreeRequest, { kind: 'path' }>

export const serveAnswer = z.object({
  ...servedSchema.shape,
  /** The last name of a path, and whether it is a folder. */
  name: name.optional(),
  isFolder: z.boolean().optional(),
})
export type ServeAnswer = z.output<typeof serveAnswer>

export const copyRequest = z.object({
  id,
  /** The node that has the files. */
  from: id,
  path,
  to: path,
  /** Where the copy lies, as an earlier answer has said. */
  place: path.optional(),
})
export type CopyJob = z.output<typeof copyRequest>
export const endCopyRequest = z.object({ id })

const text = z.string().max(LIMITS.errorTextBytesMax)

export const copyAnswer = z.object({
  place: path.optional(),
  progress: progressSchema.optional(),
  /** The node that has the files cannot be reached now. */
  isWaiting: z.boolean(),
  /** What has travelled, or why the copy has failed. Absent while it goes on. */
  copied: progressSchema.pick({ files: true, bytes: true }).optional(),
  /** With `copied`: how many files were up to date, and what cannot be copied. */
  unchanged: z.int().min(0).optional(),
  skipped: z.array(path).max(LIMITS.namedPathsMax).optional(),
  error: z.object({ code: z.string().max(64), message: text, hint: text }).optional(),
})
export type CopyAnswer = z.output<typeof copyAnswer>

export const keptQuestion = z.object({ deletes: z.boolean() })
