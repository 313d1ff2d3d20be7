/** What a submitter and the other members ask the worker of a member, and what it answers. */
import { z } from 'zod'
import { LIMITS } from '../base/index.ts'

/** Where the command of rank 0 waits for the others. */
export const meetingSchema = z.object({
  address: z.union([z.ipv4(), z.ipv6()]),
  port: z.number().int().min(1).max(65_535),
})
export type Meeting = z.output<typeof meetingSchema>

/** With `meeting`, the submitter says that all members have agreed. */
export const seatRequestSchema = z.object({
  taskId: z.string().max(LIMITS.idBytesMax),
  meeting: meetingSchema.optional(),
})

export const seatAnswerSchema = z.discriminatedUnion('state', [
  /** `absent`: its offer has not arrived, or it has ended without success. `preparing`: it has its lease and its GPUs. */
  z.object({ state: z.enum(['absent', 'preparing', 'running', 'completed']) }),
  z.object({ state: z.literal('agreed'), meeting: meetingSchema }),
  z.object({ state: z.literal('unfit'), why: z.string().max(LIMITS.errorTextBytesMax) }),
])
export type SeatAnswer = z.output<typeof seatAnswerSchema>
