/**
 * The calls of a signed-in browser. It can view the mesh, stop a task, drain a machine, and stop lending this one, but it
 * cannot start a command or invite a machine. Each call needs a right of the browser, and the same role as the equivalent
 * command.
 */

import { z } from 'zod'
import { CodedError, LIMITS, type NodeId, type TaskId, taskId } from '../../../base/index.ts'
import { type Client, CORE_CALLS, type CoreClient } from '../../../node/control/index.ts'
import { type EventSink, fromJson } from '../../../node/index.ts'
import type { Guard } from '../../../node/roles/index.ts'
import { readArtifact } from '../../artifacts/index.ts'
import { ARTIFACT_CALLS } from '../../artifacts/spec.ts'
import { OutputLines } from '../../overview/index.ts'
import { cancelRequestSchema, OVERVIEW_CALLS } from '../../overview/spec.ts'
import type { BrowserView, PageCalls, PageRight } from '../spec.ts'

export const USED_CALLS = { ...CORE_CALLS, ...OVERVIEW_CALLS, ...ARTIFACT_CALLS }
type UsedCall = keyof typeof USED_CALLS

interface Asked {
  readonly control: Client<typeof USED_CALLS>
  readonly rights: Guard
  readonly self: NodeId
  readonly events: EventSink
  readonly browser: BrowserView
  readonly body: string
}

type Name = Exclude<keyof PageCalls, 'sign-in' | 'sign-out'>

const NEEDED: Readonly<Record<Name, PageRight>> = {
  look: 'see',
  machine: 'see',
  task: 'output',
  artifacts: 'artifacts',
  artifact: 'artifacts',
  stop: 'stop',
  drain: 'drain',
  'stop-lending': 'drain',
}

const lookSchema = z.object({ backAfterMs: z.number().optional() })
const machineSchema = z.object({ node: z.string() })
const drainSchema = machineSchema.extend({ on: z.boolean() })
const taskSchema = z.object({ taskId: z.string() })
const artifactSchema = taskSchema.extend({ name: z.string() })

const CALLS: { readonly [Call in Name]: (asked: Asked) => Promise<PageCalls[Call]['gets']> } = {
  look: async (asked) => {
    noteReturn(asked)
    return { view: await allowed(asked, 'overview').overview(), may: abilitiesOf(asked) }
  },
  artifacts: async (asked) => {
    const id = taskId(fromJson(taskSchema, asked.body, 'request').taskId)
    return allowed(asked, 'artifacts').artifacts(id, { fetches: false })
  },
  artifact: async (asked) => {
    const { taskId: id, name } = fromJson(artifactSchema, asked.body, 'request')
    return { base64: (await readArtifact(taskId(id), await CALLS.artifacts(asked), name)).toString('base64') }
  },
  machine: async (asked) => {
    const { node } = fromJson(machineSchema, asked.body, 'request')
    const query = { kinds: MACHINE_EVENTS, node, sinceUnixMs: undefined, limit: LIMITS.pageEventsMax }
    return { events: await allowed(asked, 'events').events(query) }
  },
  task: async (asked) => {
    const id = taskId(fromJson(taskSchema, asked.body, 'request').taskId)
    const control = allowed(asked, 'logs')
    const detail = await control.task(id)
    const explanation = detail.state === 'queued' ? await control.explain(id) : undefined
    return { detail, explanation, output: await outputOf(control, id) }
  },
  stop: async (asked) => {
    const request = fromJson(cancelRequestSchema, asked.body, 'request')
    if (request.node !== asked.self) await allowed(asked, 'cancelAt').cancelAt(request)
    else await allowed(asked, 'cancel').cancel(taskId(request.taskId))
    return {}
  },
  drain: async (asked) => {
    const order = { field: 'maintenance', reason: undefined, until: undefined, drainMs: undefined } as const
    return allowed(asked, 'order').order({
      ...order,
      ...fromJson(drainSchema, asked.body, 'request'),
    })
  },
  'stop-lending': async (asked) => allowed(asked, 'lend').lend({ on: false }),
}

/** Tasks and leases are so many that they would hide what happened to the machine itself. */
const MACHINE_EVENTS = ['node', 'member', 'link', 'admin', 'gpu'] as const

/** @throws CodedError `page.unknown_path`, `page.no_right`, `wire.malformed`, `role.not_allowed`, and the errors of the call. */
export function answerCall(name: string, asked: Asked): Promise<object> {
  if (!Object.hasOwn(CALLS, name)) throw new CodedError('page.unknown_path')
  const right = NEEDED[name as Name]
  if (right !== 'see' && !asked.browser.may.includes(right)) throw new CodedError('page.no_right', { right })
  return CALLS[name as Name](asked)
}

function abilitiesOf({ browser, rights }: Asked): PageCalls['look']['gets']['may'] {
  const may = (right: PageRight, call: UsedCall): boolean =>
    browser.may.includes(right) && rights.refusalHere(USED_CALLS[call].roles) === undefined
  return {
    output: may('output', 'logs'),
    artifacts: may('artifacts', 'artifacts'),
    stop: may('stop', 'cancel'),
    stopAny: may('stop', 'cancelAt'),
    drain: may('drain', 'order'),
    stopLending: may('drain', 'lend'),
  }
}

function noteReturn({ body, browser, events, self: node }: Asked): void {
  const { backAfterMs: tookMs } = fromJson(lookSchema, body, 'request')
  if (tookMs === undefined || (browser.on ?? browser.via) === undefined) return
  const detail = { tookMs, browser: browser.id }
  events.record({ kind: 'node', type: 'node:companion_back', node, detail, isFrequent: true })
}

function allowed({ rights, control }: Asked, call: UsedCall): Asked['control'] {
  const refusal = rights.refusalHere(USED_CALLS[call].roles)
  if (refusal !== undefined) throw refusal
  return control
}

async function outputOf(control: CoreClient, id: TaskId): Promise<readonly string[]> {
  const output = new OutputLines()
  await control.logs(
    id,
    { follow: false, tail: { bytes: LIMITS.pageOutputBytesMax } },
    async (event) => (event.type === 'output' ? output.add(event.chunk) : undefined),
    new AbortController().signal,
  )
  return output.lines
}
