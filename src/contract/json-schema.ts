/** Converts shapes to JSON Schema (2020-12) for the OpenAPI document. */
import { rawJson } from './raw-json.ts'
import type { Field, ObjectShape, Shape } from './shape.ts'

export type JsonSchemaObject = Readonly<Record<string, unknown>>

/** The shortest decimal form of the largest 32-bit float. It is slightly above the exact value. */
export const FLOAT_MAX = 3.4028235e38

const UNSIGNED = {
  8: { minimum: 0, maximum: 255 },
  32: { format: 'uint32', minimum: 0, maximum: 4_294_967_295 },
  // Written as raw JSON, because a `number` cannot hold 2^64 − 1 exactly.
  64: { format: 'uint64', minimum: 0, maximum: rawJson('18446744073709551615') },
} as const

/** The schemas of `shape` and its nested shapes, keyed by their `$ref` names. */
export function collectComponentSchemas(shape: ObjectShape): ReadonlyMap<string, JsonSchemaObject> {
  const inner = [...shape.fields.values()].flatMap(({ shape: of }) => {
    const item = of.kind === 'list' ? of.of : of
    return item.kind === 'object' ? [...collectComponentSchemas(item)] : []
  })
  return new Map([[shape.name, objectSchema(shape)], ...inner])
}

export const buildSchemaRef = ({ name }: ObjectShape): JsonSchemaObject => ({
  $ref: `#/components/schemas/${name}`,
})

function objectSchema({ fields }: ObjectShape): JsonSchemaObject {
  const required = [...fields].filter(([, field]) => field.presence === 'required').map(([name]) => name)
  return {
    type: 'object',
    ...(required.length > 0 && { required }),
    properties: Object.fromEntries([...fields].map(([name, field]) => [name, fieldSchema(field)])),
  }
}

function fieldSchema({ shape, presence, doc, default: value }: Field): JsonSchemaObject {
  const schema = schemaOf(shape)
  return {
    ...(presence === 'optional' || presence === 'nullable' ? orNull(schema) : schema),
    ...(value !== undefined && { default: value }),
    ...(doc !== undefined && { description: doc }),
  }
}

function orNull(schema: JsonSchemaObject): JsonSchemaObject {
  if ('$ref' in schema) return { anyOf: [schema, { type: 'null' }] }
  const { type, enum: words } = schema
  return { ...schema, type: [type, 'null'], ...(Array.isArray(words) && { enum: [...words, null] }) }
}

function schemaOf(shape: Shape): JsonSchemaObject {
  switch (shape.kind) {
    case 'text': {
      const { kind: _, ...bounds } = shape
      return { type: 'string', ...bounds }
    }
    case 'word':
      return { type: 'string', enum: shape.words }
    case 'flag':
      return { type: 'boolean' }
    case 'unsigned':
      return { type: 'integer', ...UNSIGNED[shape.bits] }
    case 'float':
      return { type: 'number', format: 'float', minimum: -FLOAT_MAX, maximum: FLOAT_MAX }
    case 'list':
      return { type: 'array', items: schemaOf(shape.of) }
    case 'counts':
      return { type: 'object', additionalProperties: { type: 'integer', minimum: 0 } }
    case 'object':
      return buildSchemaRef(shape)
  }
}
