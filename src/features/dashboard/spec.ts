/** The control calls of `populi dashboard`, and the calls of the page in the browser. */

import { z } from 'zod'
import { LIMITS } from '../../base/index.ts'
import {
  absent,
  count,
  defineCall,
  list,
  type NodeEvent,
  type OrderView,
  optional,
  type PlacementExplanationView,
  type SteerRequest,
  type TaskDetailView,
  type TaskPage,
  type TaskQuery,
  type TaskView,
  text,
  unixMsField,
} from '../../node/control/index.ts'
import { ALL } from '../../node/roles/index.ts'
import type { ArtifactsView } from '../artifacts/spec.ts'
import type { ListedTask, ModelsSummary, ScheduleSummary } from '../overview/render/index.ts'
import type { OverviewView, RecapEntry, TaskFailure } from '../overview/spec.ts'
import type { MetricCurve } from '../runs/spec.ts'

/**
 * The rights that a browser can have. All may `see` the overview. `output` includes a task's command and history, `stop` includes
 * rerunning, holding and reordering tasks and running or pausing schedules, and `drain` includes making this machine refuse other machines' tasks.
 */
export const DASHBOARD_RIGHTS = ['see', 'artifacts', 'stop', 'output', 'drain', 'files'] as const
export type DashboardRight = (typeof DASHBOARD_RIGHTS)[number]
const rights = list(z.enum(DASHBOARD_RIGHTS))

/** How a browser reaches the dashboard. If neither field is set, it uses loopback. */
const accessRouteSchema = z.object({
  /** The interface of an overlay network. */
  on: optional(text.max(LIMITS.idBytesMax)),
  /** The address of a tunnel or proxy that leads to the page's port on loopback. */
  via: optional(z.url({ protocol: /^https$/ }).max(LIMITS.addressBytesMax)),
})
export type PageAccessRoute = z.infer<typeof accessRouteSchema>

const pageLinkRequestSchema = accessRouteSchema.extend({
  /** The rights that the browser gets. Defaults to all. */
  may: optional(rights),
  /** The port on which to serve the dashboard. Defaults to the previously used port. */
  port: optional(count.max(65_535)),
  /** If set, the link works only in a local browser that runs under this uid, so other users who see the link cannot use it. */
  account: optional(count),
})
export type SignInLinkRequest = z.infer<typeof pageLinkRequestSchema>

const pageLinkSchema = z.lazy(() =>
  z.object({
    url: text,
    /** The sign-in link: `url` plus a one-time code. */
    link: text,
    /** The port on which the node listens. */
    port: count,
  }),
)
export type SignInLinkView = z.infer<typeof pageLinkSchema>

export const browserSchema = accessRouteSchema.extend({
  id: count,
  /** Such as `Firefox on Android`. */
  name: text,
  may: rights,
  signedInUnixMs: unixMsField,
  usedUnixMs: unixMsField,
})
export type BrowserSessionView = z.infer<typeof browserSchema>
const browsersSchema = list(browserSchema)

const browsersRequestSchema = z.object({ signOut: absent(z.union([count, z.literal('all')])) })
export type BrowsersRequest = z.infer<typeof browsersRequestSchema>

export interface TaskContent {
  readonly detail: TaskDetailView
  readonly explanation: PlacementExplanationView | undefined
  /** The last lines of output, or the reason why there are none. */
  readonly output: { readonly lines: readonly string[] } | { readonly missing: string }
  /** Sentences about the uploaded folder and the results. */
  readonly files: readonly string[]
  readonly failure: TaskFailure | undefined
}

export interface ResultFile {
  readonly name: string
  readonly bytes: number
  readonly modifiedUnixMs: number
  /** Why the file cannot be downloaded. */
  readonly refusal: string | undefined
}

export interface TaskCurve {
  readonly taskId: string
  readonly name: string
  readonly isFailed: boolean
  readonly curve: MetricCurve | undefined
  /** Why the curve is incomplete or missing. */
  readonly notice: string | undefined
  /** Why a table, or a metric in it, is left out. */
  readonly tableFlaw?: string | undefined
}

export interface SweepRow extends Pick<ListedTask, 'taskId' | 'name' | 'state'> {
  /** Absent without the `output` right, because they are part of the command. */
  readonly values: TaskView['values']
  readonly ranMs: number | undefined
  /** The last value of the chosen metric. */
  readonly value: number | undefined
  readonly remark: string | undefined
  readonly isDiverged: boolean
}

export type SweepDirection = 'lowest' | 'highest'

/** The outcome of a task that has not completed. */
export interface TaskRetries {
  /** The newest retry of the task, or of one of its members. */
  readonly newest: string
  /** Whether an array still has members that have neither completed nor been retried. */
  readonly hasUnretried: boolean
}

/** The calls of the page. Each is a POST to `api/NAME`. */
export interface DashboardApi {
  'sign-in': { asks: { code: string }; gets: { key: string } }
  'sign-out': { asks: object; gets: object }
  look: {
    /** `backAfterMs` is sent after an outage: the time from the start of a failed poll to the next success, an upper bound on the reconnection time. */
    asks: { backAfterMs?: number; withGpuHistory?: boolean }
    gets: {
      view: OverviewView
      may: Record<
        Exclude<DashboardRight, 'see'> | 'stopAny' | 'runAgain' | 'stopLending' | 'schedules',
        boolean
      >
    }
  }
  artifacts: { asks: { taskId: string }; gets: ArtifactsView }
  artifact: { asks: { taskId: string; name: string }; gets: { base64: string } }
  recap: { asks: { sinceUnixMs: number }; gets: { entries: readonly RecapEntry[]; atUnixMs: number } }
  'last-line': { asks: { taskId: string }; gets: { line: string | undefined } }
  /** The results of a task that lie in a folder of this machine. */
  results: { asks: { taskId: string }; gets: { files: readonly ResultFile[] } }
  /** Reads a chunk of a result, like `output`. It is refused if the file was modified after it was listed. */
  result: {
    asks: { taskId: string; name: string; modifiedUnixMs: number; from: number }
    gets: DashboardApi['output']['gets']
  }
  machine: { asks: { node: string }; gets: { events: readonly NodeEvent[] } }
  schedules: { asks: object; gets: { schedules: readonly ScheduleSummary[] } }
  models: { asks: object; gets: ModelsSummary }
  /** Without the `output` right, commands are hidden and `text` must match a task name exactly. */
  tasks: {
    asks: Pick<TaskQuery, 'text' | 'states' | 'before'> & { partOf?: string }
    gets: Omit<TaskPage, 'tasks'> & {
      tasks: readonly (ListedTask & Pick<TaskView, 'values'> & { command: string | undefined })[]
    }
  }
  task: {
    asks: { taskId: string }
    gets: {
      task: ListedTask
      content: TaskContent | undefined
      retries: TaskRetries | undefined
      /** Whether `--preempt` suits the task. */
      mayPreempt: boolean
    }
  }
  /** The newest run of each member of an array and its retries, the best first. Metrics need the `artifacts` right. */
  sweep: {
    asks: { taskId: string; metric: string | undefined; direction: SweepDirection | undefined }
    gets: Pick<TaskPage, 'unasked'> & {
      metrics: readonly string[]
      metric: string | undefined
      direction: SweepDirection
      /** Whether the name of the metric does not tell the direction. */
      isAssumed: boolean
      rows: readonly SweepRow[]
      /** The members that exist, including those beyond the limit. */
      size: number
      /** The rows whose metrics have not been read yet. */
      unread: number
      /** The facts that make the members incomparable, as `populi best` says them. */
      caveats: readonly string[]
    }
  }
  /** Reads a chunk of a task's output. Pass `next` as `from` to get the following chunk; it is absent at the end. */
  output: { asks: { taskId: string; from: number }; gets: { base64: string; next: number | undefined } }
  search: { asks: { taskId: string; text: string }; gets: { lines: readonly string[]; count: number } }
  /** Fetches one metric's curve for each task. An array or group is replaced by its member tasks. */
  curves: {
    asks: { taskIds: readonly string[]; metric: string | undefined }
    gets: {
      metrics: readonly string[]
      metric: string | undefined
      direction: SweepDirection
      tasks: readonly TaskCurve[]
      /** Whether tasks were omitted because of the limit. */
      hasMore: boolean
      /** Whether all tasks have ended, so that the curves cannot change and polling can stop. */
      isFinal: boolean
    }
  }
  difference: { asks: { one: string; other: string }; gets: { text: string } }
  /** `node` names the task's submitter, if the request must go to another machine. */
  stop: { asks: { taskId: string; node: string | undefined }; gets: object }
  retry: { asks: { taskId: string; onlyFailed: boolean; replaces?: boolean }; gets: { taskId: string } }
  schedule: { asks: { name: string; does: 'run' | 'pause' | 'resume' }; gets: object }
  steer: { asks: SteerRequest & { taskId: string }; gets: object }
  drain: { asks: { node: string; on: boolean }; gets: OrderView }
  'stop-lending': { asks: object; gets: { lends: boolean; because: readonly string[] } }
}

export const DASHBOARD_CALLS = {
  /** Starts serving the dashboard, and creates a one-time sign-in link. Open to all roles, because each dashboard call checks the role itself. */
  pageLink: defineCall({
    route: 'POST /v1/page/links',
    roles: ALL,
    input: pageLinkRequestSchema,
    output: pageLinkSchema,
    audit: ({ on, via }) => ({ action: 'page.link', subject: on ?? via ?? '' }),
  }),
  /** Signs out the requested browsers, if any, and lists those still signed in. */
  browsers: defineCall({
    route: 'POST /v1/page/browsers',
    roles: ALL,
    input: browsersRequestSchema,
    output: browsersSchema,
    audit: ({ signOut }) =>
      signOut === undefined ? signOut : { action: 'page.sign_out', subject: `${signOut}` },
  }),
}
