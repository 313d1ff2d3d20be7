/**
 * The calls of a signed-in browser. It can view the mesh, stop a task or run it again, drain a machine, and stop lending
 * this one, but it cannot start a command of its own or invite a machine. Each call needs a right of the browser, and the
 * same role as the equivalent command.
 */

import { z } from 'zod'
import {
  type Clock,
  CodedError,
  isErrorWithCode,
  LIMITS,
  type NodeId,
  quoteForShell,
  taskId,
} from '../../../base/index.ts'
import { type Client, CORE_CALLS, steerRequestSchema, taskQuerySchema } from '../../../node/control/index.ts'
import { type EventSink, fromJson } from '../../../node/index.ts'
import { ADMIN, type RoleGuard } from '../../../node/roles/index.ts'
import { ANYWHERE_CALLS } from '../../anywhere/spec.ts'
import { fetchArtifact } from '../../artifacts/index.ts'
import { ARTIFACT_CALLS } from '../../artifacts/spec.ts'
import { MODELS_CALLS } from '../../models/spec.ts'
import { collectRecap, readLastLines } from '../../overview/index.ts'
import { modelsSummary, scheduleSummary, toListedTask } from '../../overview/render/index.ts'
import { OVERVIEW_CALLS } from '../../overview/spec.ts'
import { formatRunDifference } from '../../runs/index.ts'
import { RUN_CALLS } from '../../runs/spec.ts'
import { SCHEDULE_CALLS } from '../../schedules/spec.ts'
import type { BrowserSessionView, DashboardApi, DashboardRight } from '../spec.ts'
import type { MetricCaches } from './metric-cache.ts'
import { listResultFiles, type ResultSources, readResultPiece } from './result-files.ts'
import { collectSweepTable } from './sweep-table.ts'
import { fetchTaskContent } from './task-content.ts'
import { collectTaskCurves } from './task-curves.ts'
import { readOutputPiece, searchOutput } from './task-output.ts'
import { listUnretriedMembers, readRetries } from './task-retries.ts'

export const PAGE_CONTROL_CALLS = {
  ...CORE_CALLS,
  ...OVERVIEW_CALLS,
  ...ARTIFACT_CALLS,
  ...ANYWHERE_CALLS,
  ...SCHEDULE_CALLS,
  ...MODELS_CALLS,
  ...RUN_CALLS,
}
type UsedCall = keyof typeof PAGE_CONTROL_CALLS

interface Asked {
  readonly control: Client<typeof PAGE_CONTROL_CALLS>
  readonly rights: RoleGuard
  readonly self: NodeId
  readonly dataDir: string
  readonly clock: Clock
  readonly events: EventSink
  readonly browser: BrowserSessionView
  readonly metrics: MetricCaches
  readonly body: string
}

type Name = Exclude<keyof DashboardApi, 'sign-in' | 'sign-out'>

const REQUIRED_RIGHTS: Readonly<Record<Name, DashboardRight>> = {
  look: 'see',
  recap: 'see',
  'last-line': 'output',
  results: 'files',
  result: 'files',
  difference: 'files',
  machine: 'see',
  schedules: 'see',
  models: 'see',
  tasks: 'see',
  task: 'see',
  sweep: 'see',
  output: 'output',
  search: 'output',
  curves: 'artifacts',
  retry: 'stop',
  schedule: 'stop',
  artifacts: 'artifacts',
  artifact: 'artifacts',
  stop: 'stop',
  steer: 'stop',
  drain: 'drain',
  'stop-lending': 'drain',
}

const pollSchema = z.object({ backAfterMs: z.number().optional(), withGpuHistory: z.boolean().optional() })
const machineSchema = z.object({ node: z.string() })
const drainSchema = machineSchema.extend({ on: z.boolean() })
const taskSchema = z.object({ taskId: z.string() })
const artifactSchema = taskSchema.extend({ name: z.string() })
const outputSchema = taskSchema.extend({ from: z.int().nonnegative() })
const resultSchema = outputSchema.extend({ name: z.string(), modifiedUnixMs: z.number() })
const recapSchema = z.object({ sinceUnixMs: z.int().nonnegative() })
const searchSchema = taskSchema.extend({ text: z.string().min(1) })
const stopSchema = taskSchema.extend({ node: z.string().min(1).optional() })
const steerSchema = taskSchema.extend(steerRequestSchema.shape)
const retrySchema = taskSchema.extend({ onlyFailed: z.boolean(), replaces: z.boolean().optional() })
const scheduleSchema = z.object({ name: z.string(), does: z.enum(['run', 'pause', 'resume']) })
const curvesSchema = z.object({ taskIds: z.array(z.string()), metric: z.string().optional() })
const sweepSchema = taskSchema.extend({
  metric: z.string().optional(),
  direction: z.enum(['lowest', 'highest']).optional(),
})
const listSchema = taskQuerySchema.pick({ text: true, states: true, partOf: true, before: true })

const CALLS: { readonly [Call in Name]: (asked: Asked) => Promise<DashboardApi[Call]['gets']> } = {
  look: async (asked) => {
    recordReconnection(asked)
    const [view, may] = [await allowed(asked, 'overview').overview(), abilitiesOf(asked)]
    const banners = may.output ? view.banners : view.banners.map(({ errorLine: _, ...banner }) => banner)
    // Only the timeline needs the history, which would cost a phone up to 40 KB for each machine and poll.
    const machines = readInput(asked, pollSchema).withGpuHistory
      ? view.machines
      : view.machines.map(({ gpuHistory: _, ...machine }) => machine)
    return { view: { ...view, banners, machines }, may }
  },
  artifacts: async (asked) => {
    const id = taskId(readInput(asked, taskSchema).taskId)
    return allowed(asked, 'artifacts').artifacts(id, { fetches: false })
  },
  artifact: async (asked) => {
    const { taskId: id, name } = readInput(asked, artifactSchema)
    return { base64: (await fetchArtifact(allowed(asked, 'artifact'), taskId(id), name)).toString('base64') }
  },
  recap: async (asked) => {
    const nowUnixMs = asked.clock.wall()
    const reader = { self: asked.self, mesh: seesMesh(asked), readsOutput: abilitiesOf(asked).output }
    const query = { ...readInput(asked, recapSchema), ...reader, nowUnixMs }
    return { entries: await collectRecap(allowed(asked, 'searchTasks'), query), atUnixMs: nowUnixMs }
  },
  'last-line': async (asked) => {
    const id = taskId(readInput(asked, taskSchema).taskId)
    return { line: (await readLastLines(allowed(asked, 'logs'), id)).all.at(-1) }
  },
  results: async (asked) => ({
    files: await listResultFiles(await readResultSources(asked), readInput(asked, taskSchema).taskId),
  }),
  result: async (asked) => readResultPiece(await readResultSources(asked), readInput(asked, resultSchema)),
  machine: async (asked) => {
    const { node } = readInput(asked, machineSchema)
    const query = { kinds: MACHINE_EVENTS, node, sinceUnixMs: undefined, limit: LIMITS.pageEventsMax }
    return { events: await allowed(asked, 'events').events(query) }
  },
  schedules: async (asked) => {
    const { schedules } = await allowed(asked, 'schedules').schedules({ does: 'list' })
    return { schedules: schedules.map((one) => scheduleSummary(one, asked.clock.wall())) }
  },
  models: async (asked) => modelsSummary(await allowed(asked, 'models').models({})),
  tasks: async (asked) => {
    const { text, ...query } = readInput(asked, listSchema)
    // Without the `output` right, search only names, because search hits would reveal the content of commands.
    const seesCommands = asked.browser.may.includes('output')
    const { tasks, ...page } = await allowed(asked, 'searchTasks').searchTasks({
      ...query,
      mesh: seesMesh(asked),
      onlyListed: true,
      limit: LIMITS.pageTasksMax,
      [seesCommands ? 'text' : 'name']: text || undefined,
    })
    const rows = tasks.map((task) => ({
      ...toListedTask(task, asked.self),
      values: seesCommands ? task.values : undefined,
      command: seesCommands ? quoteForShell(task.argv).slice(0, LIMITS.pageCommandCharsMax) : undefined,
    }))
    return { ...page, tasks: rows }
  },
  task: async (asked) => {
    const control = allowed(asked, 'task')
    const detail = await control.task(taskId(readInput(asked, taskSchema).taskId))
    // The task can be shown without its retries.
    const { retries, failedRuns } = (await readRetries(control, detail).catch(() => undefined)) ?? {}
    const content = abilitiesOf(asked).output
      ? await fetchTaskContent(control, detail, failedRuns)
      : undefined
    const mayPreempt =
      Boolean(detail.demand.resources?.gpus) && detail.members === undefined && !detail.demand.noWait
    return { task: toListedTask(detail, asked.self), content, retries, mayPreempt }
  },
  sweep: (asked) => {
    const { taskId: id, ...wanted } = readInput(asked, sweepSchema)
    const { clock, metrics } = asked
    const sources = {
      control: allowed(asked, 'searchTasks'),
      clock,
      cache: metrics.results,
      may: abilitiesOf(asked),
    }
    return collectSweepTable(sources, taskId(id), wanted)
  },
  output: (asked) => {
    const { taskId: id, from } = readInput(asked, outputSchema)
    return readOutputPiece(allowed(asked, 'logs'), taskId(id), from)
  },
  search: (asked) => {
    const { taskId: id, text } = readInput(asked, searchSchema)
    return searchOutput(allowed(asked, 'logs'), taskId(id), text)
  },
  curves: (asked) => {
    const { taskIds, metric } = readInput(asked, curvesSchema)
    const sources = {
      control: allowed(asked, 'artifacts'),
      may: asked.browser.may,
      cache: asked.metrics.curves,
      mesh: seesMesh(asked),
    }
    const ids = taskIds.map((id) => taskId(id))
    return collectTaskCurves(sources, ids, metric)
  },
  difference: async (asked) => {
    // It has commands and variables as well as files.
    if (!asked.browser.may.includes('output')) throw new CodedError('page.no_right', { right: 'output' })
    const { one, other } = readInput(asked, z.object({ one: z.string(), other: z.string() }))
    const difference = await allowed(asked, 'compareRuns').compareRuns({
      one: taskId(one),
      other: taskId(other),
    })
    return { text: formatRunDifference(difference) }
  },
  stop: async (asked) => {
    const { taskId: id, node = asked.self } = readInput(asked, stopSchema)
    if (node !== asked.self) await allowed(asked, 'cancelAt').cancelAt({ taskId: id, node })
    else await allowed(asked, 'cancel').cancel(taskId(id))
    return {}
  },
  retry: async (asked) => {
    const { taskId: id, ...how } = readInput(asked, retrySchema)
    const control = allowed(asked, 'retry')
    const members = how.onlyFailed
      ? await listUnretriedMembers(control, await control.task(taskId(id)))
      : undefined
    const changes = { cwd: undefined, env: {}, on: undefined, timeoutMs: undefined, members }
    const again = await control.retry(taskId(id), { ...how, changes: members && changes })
    return { taskId: again.taskId }
  },
  schedule: async (asked) => {
    const { name, does } = readInput(asked, scheduleSchema)
    await allowed(asked, 'schedules').schedules(does === 'run' ? { name, does, env: {} } : { name, does })
    return {}
  },
  steer: async (asked) => {
    const { taskId: id, ...change } = readInput(asked, steerSchema)
    await allowed(asked, 'steer').steer(taskId(id), change)
    return {}
  },
  drain: async (asked) => {
    const order = { field: 'maintenance', reason: undefined, until: undefined, drainMs: undefined } as const
    return allowed(asked, 'order').order({ ...order, ...readInput(asked, drainSchema) })
  },
  'stop-lending': async (asked) => allowed(asked, 'lend').lend({ on: false }),
}

/** The event kinds shown for a machine. Task and lease events are excluded, because they would drown out the rest. */
const MACHINE_EVENTS = ['node', 'member', 'link', 'admin', 'gpu'] as const

/** @throws CodedError `page.unknown_path`, `page.no_right`, `wire.malformed`, `role.not_allowed`, and the errors of the call. */
export function handleDashboardCall(name: string, asked: Asked): Promise<object> {
  if (!Object.hasOwn(CALLS, name)) throw new CodedError('page.unknown_path')
  const right = REQUIRED_RIGHTS[name as Name]
  if (right !== 'see' && !asked.browser.may.includes(right)) throw new CodedError('page.no_right', { right })
  return CALLS[name as Name](asked)
}

const readInput = <Input>({ body }: Asked, schema: z.ZodType<Input>): Input =>
  fromJson(schema, body, 'request')

async function readResultSources(asked: Asked): Promise<ResultSources> {
  const findMaker = (path: string) =>
    allowed(asked, 'findMaker')
      .findMaker({ path })
      .then(
        ({ taskId: id }) => id,
        (thrown: unknown) => (isErrorWithCode(thrown, 'files.no_maker') ? undefined : Promise.reject(thrown)),
      )
  return { tasks: await allowed(asked, 'tasks').tasks(), dataDir: asked.dataDir, findMaker }
}

const seesMesh = ({ rights }: Asked): boolean => rights.refusalHere(ADMIN) === undefined

function abilitiesOf({ browser, rights }: Asked): DashboardApi['look']['gets']['may'] {
  const may = (right: DashboardRight, call: UsedCall): boolean =>
    browser.may.includes(right) && rights.refusalHere(PAGE_CONTROL_CALLS[call].roles) === undefined
  return {
    output: may('output', 'logs'),
    files: may('files', 'tasks'),
    artifacts: may('artifacts', 'artifacts'),
    stop: may('stop', 'cancel'),
    stopAny: may('stop', 'cancelAt'),
    runAgain: may('stop', 'retry'),
    schedules: may('stop', 'schedules'),
    drain: may('drain', 'order'),
    stopLending: may('drain', 'lend'),
  }
}

function recordReconnection({ body, browser, events, self: node }: Asked): void {
  const { backAfterMs: tookMs } = fromJson(pollSchema, body, 'request')
  if (tookMs === undefined || (browser.on ?? browser.via) === undefined) return
  const detail = { tookMs, browser: browser.id }
  events.record({ kind: 'node', type: 'node:companion_back', node, detail, isFrequent: true })
}

function allowed({ rights, control }: Asked, call: UsedCall): Asked['control'] {
  const refusal = rights.refusalHere(PAGE_CONTROL_CALLS[call].roles)
  if (refusal !== undefined) throw refusal
  return control
}
