/** The kinds of fields that views and requests are made of. A view's type is `z.infer` of its schema, so each field is declared once. */
import { z } from 'zod'
import type { LeaseId, NodeId, PeerId, ScopeId, ScopeKey, TaskId, UnixMs } from '../../../base/index.ts'

export const text = z.string()
export const number = z.number()
export const count = z.int().nonnegative()
export const list = <Item extends z.ZodType>(item: Item) => z.array(item).readonly()

/** JSON has no `undefined`, so an absent value is sent as `null`. Programs that read `--json` then find every field. */
export const absent = <Value extends z.ZodType>(schema: Value) =>
  schema.nullable().transform((value): z.output<Value> | undefined => value ?? undefined)

/** Like `absent`, but the field may also be missing, because older nodes do not send it. */
export const optional = <Value extends z.ZodType>(schema: Value) => absent(schema).optional()

/** Brands an id after checking only its primitive type, because the node validates ids before it sends them. */
const branded = <Id extends string | number>(schema: z.ZodType<string> | z.ZodType<number>) =>
  schema as unknown as z.ZodType<Id, Id>

export const nodeIdField = branded<NodeId>(text)
export const peerIdField = branded<PeerId>(text)
export const scopeIdField = branded<ScopeId>(text)
export const scopeKeyField = branded<ScopeKey>(text)
export const taskIdField = branded<TaskId>(text)
export const leaseIdField = branded<LeaseId>(number)
export const unixMsField = branded<UnixMs>(number)
/** Stricter variants for requests, which contain user input. */
export const requestedLeaseId = branded<LeaseId>(z.int().positive())
export const requestedUnixMs = branded<UnixMs>(z.int().positive())
