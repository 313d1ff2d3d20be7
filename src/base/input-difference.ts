import { z } from 'zod'

/** One file that differs between the inputs of two tasks. It has either a unified diff, or the reason why not. */
export const inputDifferenceSchema = z.object({
  path: z.string(),
  change: z.enum(['added', 'removed', 'changed']),
  patch: z.string().optional(),
  because: z.enum(['result', 'binary', 'large', 'secret', 'gone']).optional(),
})
