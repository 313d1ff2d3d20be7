/**
 * Describes the bodies of the legacy HTTP interface. One table for each type defines how it is read, written and documented. The details matter to old
 * clients: a missing field differs from `null`, some unset fields are written and others not, the order of the fields is fixed, and `1.0` is not an
 * integer.
 *
 * zod, which the other routes use, cannot do this. It checks values after `JSON.parse`, which turns `1.0` into `1` and drops repeated keys. So it would
 * accept bodies that must be refused with 422, and it would refuse a limit of 2^64 − 1, which old clients may send (`test/http/json-reader.test.ts`).
 */
declare const carried: unique symbol

interface Carries<Value> {
  /** A phantom field that carries the value type. It does not exist at run time. */
  readonly [carried]?: Value
}

type ShapeData =
  | { readonly kind: 'text'; readonly pattern?: string; readonly maxLength?: number }
  | { readonly kind: 'flag' }
  /** Whole numbers from 0. Values above 2^53 − 1 are read as 2^53 − 1. */
  | { readonly kind: 'unsigned'; readonly bits: 8 | 32 | 64 }
  /** 32-bit floats. Whole numbers are written with `.0`. */
  | { readonly kind: 'float' }
  | { readonly kind: 'word'; readonly words: readonly string[] }
  | { readonly kind: 'list'; readonly of: Shape }
  | { readonly kind: 'counts' }
  | { readonly kind: 'object'; readonly name: string; readonly fields: ReadonlyMap<string, Field> }

export type Shape<Value = unknown> = ShapeData & Carries<Value>
export type ObjectShape<Value = unknown> = Extract<ShapeData, { kind: 'object' }> & Carries<Value>

/**
 * - `required`: must be present and not `null`.
 * - `optional`: missing and `null` mean the same. An unset field is not written.
 * - `nullable`: the same, but an unset field is written as `null`.
 * - `defaulted`: may be missing but not `null`. It is always written.
 * - `filled`: a list that may be missing but not `null`. An empty one is not written.
 */
type Presence = 'required' | 'optional' | 'nullable' | 'defaulted' | 'filled'

export interface Field<Value = unknown, Is extends Presence = Presence> {
  readonly presence: Is
  readonly shape: Shape<Value>
  readonly default?: Value
  /** Description in the OpenAPI document. */
  readonly doc?: string
}

/** The TypeScript type of a shape. */
export type ValueOfShape<Of> = Of extends Carries<infer Value> ? Value : never

type MayLack<Of> =
  Of extends Field<unknown, infer Is> ? (Is extends 'required' | 'defaulted' ? false : true) : never
type FieldValue<Of> = Of extends Field<infer Value> ? Value : never
type ObjectValue<Of> = {
  readonly [Name in keyof Of as MayLack<Of[Name]> extends false ? Name : never]: FieldValue<Of[Name]>
} & {
  readonly [Name in keyof Of as MayLack<Of[Name]> extends false ? never : Name]?:
    | FieldValue<Of[Name]>
    | undefined
}

export const text: Shape<string> = { kind: 'text' }
export const patternTextShape = (pattern: string, maxLength?: number): Shape<string> => ({
  kind: 'text',
  pattern,
  ...(maxLength !== undefined && { maxLength }),
})
export const booleanShape: Shape<boolean> = { kind: 'flag' }
export const float: Shape<number> = { kind: 'float' }
export const unsigned = (bits: 8 | 32 | 64): Shape<number> => ({ kind: 'unsigned', bits })
export const enumShape = (...words: readonly string[]): Shape<string> => ({ kind: 'word', words })
export const list = <Value>(of: Shape<Value>): Shape<readonly Value[]> => ({ kind: 'list', of })
/** A JSON object that maps names to counts. Used only in responses, so it is never parsed. */
export const countsByNameShape: Shape<Readonly<Record<string, number>>> = { kind: 'counts' }

/** Describes a JSON object with the given fields. @param name the type's name in the OpenAPI document. */
export function object<const Of extends Readonly<Record<string, Field>>>(
  name: string,
  fields: Of,
): ObjectShape<ObjectValue<Of>> {
  return { kind: 'object', name, fields: new Map(Object.entries(fields)) }
}

export const required = <Value>(shape: Shape<Value>, doc?: string): Field<Value, 'required'> =>
  field('required', shape, doc)
export const optional = <Value>(shape: Shape<Value>, doc?: string): Field<Value, 'optional'> =>
  field('optional', shape, doc)
export const nullable = <Value>(shape: Shape<Value>, doc?: string): Field<Value, 'nullable'> =>
  field('nullable', shape, doc)
export const omittedIfEmpty = <Value>(shape: Shape<Value>, doc?: string): Field<Value, 'filled'> =>
  field('filled', shape, doc)
export const defaulted = <Value>(
  shape: Shape<Value>,
  value: Value,
  doc?: string,
): Field<Value, 'defaulted'> => ({ ...field('defaulted', shape, doc), default: value })

function field<Value, const Is extends Presence>(
  presence: Is,
  shape: Shape<Value>,
  doc: string | undefined,
): Field<Value, Is> {
  return { presence, shape, ...(doc !== undefined && { doc }) }
}
