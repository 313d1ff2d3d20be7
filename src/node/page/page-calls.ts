/**
 * Everything that a signed-in browser can do: look, stop a task, drain a machine, and stop lending this one. It cannot start a command or
 * invite a machine. Each call needs the same role as the command that does the same.
 */
import { z } from 'zod'
import { CodedError, LIMITS, type NodeId, type TaskId, taskId } from '../../base/index.ts'
import { fromJson } from '../control/json.ts'
import type { NodeControl } from '../control/node-control.ts'
import { OutputLines } from '../control/output-lines.ts'
import { cancelRequestSchema } from '../control/views/overview-view.ts'
import type { PageCalls } from '../control/views/page-view.ts'
import type { Guard } from '../roles/rights.ts'
import type { NameOf } from '../roles/role-table.ts'

interface Asked {
  readonly control: NodeControl
  readonly rights: Guard
  readonly self: NodeId
  readonly body: string
}

type Name = Exclude<keyof PageCalls, 'sign-in' | 'sign-out'>

const machineSchema = z.object({ node: z.string() })
const drainSchema = machineSchema.extend({ on: z.boolean() })
const taskSchema = z.object({ taskId: z.string() })

const CALLS: { readonly [Call in Name]: (asked: Asked) => Promise<PageCalls[Call]['gets']> } = {
  look: async (asked) => {
    const may = (call: NameOf<'control'>): boolean => asked.rights.refusalHere('control', call) === undefined
    const view = await allowed(asked, 'GET /v1/overview').overview()
    return { view, may: { stopAny: may('POST /v1/cancel'), drain: may('POST /v1/orders') } }
  },
  machine: async (asked) => {
    const { node } = fromJson(machineSchema, asked.body, 'request')
    const query = { kinds: MACHINE_EVENTS, node, sinceUnixMs: undefined, limit: LIMITS.pageEventsMax }
    return { events: allowed(asked, 'POST /v1/events').events(query) }
  },
  task: async (asked) => {
    const id = taskId(fromJson(taskSchema, asked.body, 'request').taskId)
    const control = allowed(asked, 'POST /v1/tasks/:id/logs')
    const detail = await control.task(id)
    const explanation = detail.state === 'queued' ? control.explain(id) : undefined
    return { detail, explanation, output: await outputOf(control, id) }
  },
  stop: async (asked) => {
    const request = fromJson(cancelRequestSchema, asked.body, 'request')
    if (request.node !== asked.self) await allowed(asked, 'POST /v1/cancel').cancelAt(request)
    else await allowed(asked, 'POST /v1/tasks/:id/cancel').cancel(taskId(request.taskId))
    return {}
  },
  drain: async (asked) => {
    const order = { field: 'maintenance', reason: undefined, until: undefined, drainMs: undefined } as const
    return allowed(asked, 'POST /v1/orders').order({
      ...order,
      ...fromJson(drainSchema, asked.body, 'request'),
    })
  },
  'stop-lending': async (asked) => allowed(asked, 'POST /v1/lend').lend({ on: false }),
}

/** Tasks and leases are so many that they would hide what happened to the machine itself. */
const MACHINE_EVENTS = ['node', 'member', 'link', 'admin', 'gpu'] as const

/** @throws CodedError `page.unknown_path`, `wire.malformed`, `role.not_allowed`, and the errors of the call. */
export function answerCall(name: string, asked: Asked): Promise<object> {
  if (!Object.hasOwn(CALLS, name)) throw new CodedError('page.unknown_path')
  return CALLS[name as Name](asked)
}

function allowed({ rights, control }: Asked, call: NameOf<'control'>): NodeControl {
  const refusal = rights.refusalHere('control', call)
  if (refusal !== undefined) throw refusal
  return control
}

async function outputOf(control: NodeControl, id: TaskId): Promise<readonly string[]> {
  const output = new OutputLines()
  await control.logs(
    { taskId: id, follow: false, tail: { bytes: LIMITS.pageOutputBytesMax } },
    async (event) => (event.type === 'output' ? output.add(event.chunk) : undefined),
    new AbortController().signal,
  )
  return output.lines
}
