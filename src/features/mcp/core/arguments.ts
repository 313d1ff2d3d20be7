/** Parses tool arguments. The published schemas are simple, because clients reject complex ones, but parsing also accepts the variants that models send. */
import { z } from 'zod'
import { invalidInput, quoteForShell } from '../../../base/index.ts'
import { onOffKind, Refused } from '../../../base/values/index.ts'

/** Some clients send lists and objects as JSON in a string. */
function unpacked(given: unknown): unknown {
  if (typeof given !== 'string' || !/^\s*[[{]/.test(given)) return given
  try {
    return JSON.parse(given)
  } catch {
    return given
  }
}

const asText = (given: unknown): unknown => (typeof given === 'number' ? String(given) : given)

export const lenientStringSchema = z.preprocess(asText, z.string())

export const lenientNumberSchema = z.preprocess(
  (given) => (typeof given === 'string' && given.trim() !== '' ? Number(given) : given),
  z.number(),
)

export const lenientBooleanSchema = z.preprocess((given) => {
  const value = onOffKind.read(given)
  return value instanceof Refused ? given : value
}, z.boolean())

/** A list of strings. Also accepts a single string, or an object whose entries become `NAME=VALUE`. */
export const lenientStringListSchema = z.preprocess((given) => {
  const value = unpacked(given)
  if (Array.isArray(value)) return value
  if (typeof value !== 'object' || value === null) return [value]
  return Object.entries(value).map(([name, one]) => (one === null ? name : `${name}=${one}`))
}, z.array(lenientStringSchema))

/** A shell command line. Also accepts a list of a program and its arguments, which is then quoted. */
export const lenientShellCommandSchema = z.preprocess((given) => {
  const words = z.array(lenientStringSchema).safeParse(unpacked(given)).data
  if (words === undefined) return given
  return words.length === 1 ? words[0] : quoteForShell(words)
}, z.string().trim().min(1))

/** Ignores `null` and empty strings, which models send for arguments that they do not need. @throws CodedError `input.invalid` */
export function parseToolArguments<Shape extends z.ZodRawShape>(
  shape: Shape,
  given: Readonly<Record<string, unknown>>,
): z.output<z.ZodObject<Shape>> {
  const used = Object.entries(given).filter(([, value]) => value !== null && value !== '')
  const [unknown] = used.find(([name]) => !Object.hasOwn(shape, name)) ?? []
  if (unknown !== undefined) {
    const accepts = Object.keys(shape).join(', ') || 'none'
    throw invalidInput('argument', unknown, accepts)
  }
  const parsed = z.object(shape).safeParse(Object.fromEntries(used))
  if (parsed.success) return parsed.data
  const field = String(parsed.error.issues[0]?.path[0])
  const { type, description } = buildToolJsonSchema(shape).properties[field] ?? {}
  const got = given[field] ?? ''
  throw invalidInput(
    field,
    typeof got === 'string' ? got : JSON.stringify(got),
    `${type === 'array' ? 'a list of strings' : `a ${type}`} (${description})`,
  )
}

const propertySchema = z.object({
  type: z.string(),
  description: z.string(),
  items: z.object({ type: z.string() }).optional(),
})
const objectSchema = z.object({
  type: z.literal('object'),
  properties: z.record(z.string(), propertySchema),
  required: z.array(z.string()).optional(),
})

/** Omits unions, bounds, `$schema` and `additionalProperties`, because any of them makes Gemini reject all tools of a request. */
export const buildToolJsonSchema = (shape: z.ZodRawShape): z.output<typeof objectSchema> =>
  objectSchema.parse(z.toJSONSchema(z.object(shape)))
