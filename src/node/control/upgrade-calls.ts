/**
 * After an upgrade the command line is newer than the running node, which would ignore the fields that it does not know. So a call
 * begins its path with the caller's version, and an outdated node refuses it as unknown. Only the calls here go without, because they
 * restart or stop that node. Their routes and fields must never change.
 */
import { z } from 'zod'
import { ALL } from '../roles/role-table.ts'
import { defineCall, NO_AUDIT } from './call.ts'
import { CORE_CALLS } from './core-calls.ts'
import { count, list, nodeIdField, optional, text } from './views/fields.ts'

const defineQuery = <Output>(name: string, output: () => z.ZodType<Output>) => ({
  ...defineCall({ route: `GET /v1/${name}`, roles: ALL, output: z.lazy(output), audit: NO_AUDIT }),
  isForAnyVersion: true,
})

export const UPGRADE_CALLS = {
  status: defineQuery('status', () =>
    z.object({
      nodeId: nodeIdField,
      version: text,
      pid: count,
      runningHere: count,
      endedByRestart: optional(list(count)),
    }),
  ),
  nodes: defineQuery('nodes', () =>
    list(
      z.object({ nodeId: nodeIdField, self: z.boolean(), orders: z.object({ maintenance: z.boolean() }) }),
    ),
  ),
  tasks: defineQuery('tasks', () =>
    list(z.object({ taskId: text, attached: optional(z.boolean()), endedUnixMs: optional(count) })),
  ),
  order: { ...CORE_CALLS.order, isForAnyVersion: true },
  stop: { ...CORE_CALLS.stop, isForAnyVersion: true },
  stopForRestart: { ...CORE_CALLS.stopForRestart, isForAnyVersion: true },
}
