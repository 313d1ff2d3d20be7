/** The requests that a group's submitter and other ranks send to the worker of a rank, and its responses. */
import { z } from 'zod'
import { LIMITS } from '../base/index.ts'

/** The rendezvous address at which rank 0 waits for the other ranks. */
export const groupRendezvousSchema = z.object({
  address: z.union([z.ipv4(), z.ipv6()]),
  port: z.number().int().min(1).max(65_535),
})
export type GroupRendezvous = z.output<typeof groupRendezvousSchema>

/** Polls the state of a rank. The submitter adds `meeting`, the rendezvous address, to start the rank once all ranks have agreed. */
export const rankStatusRequestSchema = z.object({
  taskId: z.string().max(LIMITS.idBytesMax),
  meeting: groupRendezvousSchema.optional(),
})

export const rankStatusAnswerSchema = z.discriminatedUnion('state', [
  /** `absent`: the rank's offer has not arrived, or the rank ended unsuccessfully. `preparing`: the rank has its lease and its GPUs. */
  z.object({ state: z.enum(['absent', 'preparing', 'running', 'completed']) }),
  z.object({ state: z.literal('agreed'), meeting: groupRendezvousSchema }),
  z.object({ state: z.literal('unfit'), why: z.string().max(LIMITS.errorTextBytesMax) }),
])
export type RankStatusAnswer = z.output<typeof rankStatusAnswerSchema>
