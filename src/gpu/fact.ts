/** A `Fact` is one value reported by a GPU driver, or the reason why it is missing. A fact that cannot be read does not affect the others. */
import { z } from 'zod'
import { LIMITS } from '../base/index.ts'

export const gpuTextSchema = z.string().max(LIMITS.gpuTextCharsMax)
export const gpuCountSchema = z.int().nonnegative()

/**
 * Why a fact is missing:
 * - `unsupported`: this driver or device never reports it, or not to this user.
 * - `lost`: the device is gone, fell off its bus, or must be reset before it answers.
 * - `failed`: the driver should have reported it, but did not.
 */
const absenceSchema = z.strictObject({
  missing: z.enum(['unsupported', 'lost', 'failed']),
  reason: gpuTextSchema,
})

export const buildFactSchema = <Value extends z.ZodType>(value: Value) =>
  z.union([z.strictObject({ value }).readonly(), absenceSchema.readonly()])

export type MissingFact = Readonly<z.output<typeof absenceSchema>>
export type Fact<Value> = { readonly value: Value } | MissingFact
