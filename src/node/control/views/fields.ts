/**
 * Shared zod field schemas for control requests and responses. Types are inferred from the schemas, so each field is declared once. Large
 * schemas are wrapped in `z.lazy`, because every command loads all of them and uses few.
 */
import { z } from 'zod'
import type { LeaseId, NodeId, PeerId, ScopeId, ScopeKey, TaskId, UnixMs } from '../../../base/index.ts'

export const text = z.string()
export const number = z.number()
export const count = z.int().nonnegative()
export const list = <Item extends z.ZodType>(item: Item) => z.array(item).readonly()

/** A field that is `null` in JSON and `undefined` in code when it has no value. Programs that read `--json` therefore always find the key. */
export const absent = <Value extends z.ZodType>(schema: Value) =>
  schema.nullable().transform((value): z.output<Value> | undefined => value ?? undefined)

/** A field that may be `null` or missing altogether. Both parse to `undefined`. */
export const optional = <Value extends z.ZodType>(schema: Value) => absent(schema).optional()

/** Casts a string or number schema to a branded id type without further checks. The node validates ids before it sends them. */
const branded = <Id extends string | number>(schema: z.ZodType<string> | z.ZodType<number>) =>
  schema as unknown as z.ZodType<Id, Id>

export const nodeIdField = branded<NodeId>(text)
export const peerIdField = branded<PeerId>(text)
export const scopeIdField = branded<ScopeId>(text)
export const scopeKeyField = branded<ScopeKey>(text)
export const taskIdField = branded<TaskId>(text)
export const leaseIdField = branded<LeaseId>(number)
export const unixMsField = branded<UnixMs>(number)
/** Id and time schemas for requests. They are stricter than those above, because requests contain user input. */
export const leaseIdInputSchema = branded<LeaseId>(z.int().positive())
export const unixMsInputSchema = branded<UnixMs>(z.int().positive())
