/**
 * Builds the spans of an ended task from its record (docs/operating/tracing.md). They contain names, ids and codes. Arguments, variables,
 * output and error messages are omitted, because they can contain secrets.
 */
import { basename } from 'node:path'
import { type LeaseId, workTypeOf } from '../../../base/index.ts'
import {
  deriveAttemptSpanId,
  deriveSpanId,
  type OfferRecord,
  type Outcome,
  type TaskHistoryEntry,
  type TaskRecord,
  type TraceContext,
  type Work,
} from '../../../task/index.ts'
import type { Attributes, Span } from './otlp-json.ts'

/** The time that a task spent in one state. */
interface Stage {
  readonly change: TaskHistoryEntry
  /** The state change that ended this stage. */
  readonly next: TaskHistoryEntry
  /** The reason code of the most recent placement. */
  readonly placedFor: string | undefined
}

/** The stages of one attempt, from the offer under its lease to its end. */
interface Run {
  readonly first: Stage
  last: Stage
}

const STAGE_NAMES: Readonly<Partial<Record<TaskHistoryEntry['state'], string>>> = {
  queued: 'wait',
  placing: 'place',
  leasing: 'lease',
  offered: 'offer',
  fallback: 'fallback',
}

/** Builds the spans that a task's submitter exports. The first is the root span, which covers the whole task. */
export function taskSpans(record: TaskRecord, trace: TraceContext): readonly Span[] {
  const stages = stagesOf(record.history)
  const root = rootSpan(record, trace, stages.at(-1)?.placedFor)
  const runs = new Map<LeaseId | undefined, Run>()
  const spans = [root]
  for (const [index, stage] of stages.entries()) {
    const { state, leaseId, reason } = stage.change
    if (state === 'offered' && !runs.has(leaseId)) runs.set(leaseId, { first: stage, last: stage })
    const run = ['offered', 'running', 'fallback'].includes(state) ? runs.get(leaseId) : undefined
    if (run !== undefined) run.last = stage
    const name = STAGE_NAMES[state]
    // Skips the first stage, because every task starts as queued even if it never waits.
    if (name === undefined || index === 0) continue
    spans.push({
      traceId: root.traceId,
      spanId: deriveSpanId(record.taskId, `${name} ${index}`),
      parentSpanId: run === undefined ? root.spanId : deriveAttemptSpanId(record.taskId, leaseId),
      name,
      kind: 'internal',
      startUnixMs: stage.change.atUnixMs,
      endUnixMs: stage.next.atUnixMs,
      attributes: stageAttributes(record, stage),
      failure: state === 'fallback' ? reason : undefined,
    })
  }
  for (const run of runs.values()) spans.push(runSpan(record, root, run, run.last === stages.at(-1)))
  return [...spans, ...cancelSpans(record, root)]
}

/** The worker's span, from the start of the command until all its processes have exited. An attempt that never started has none. */
export function executionSpans(record: OfferRecord, { traceId }: TraceContext): readonly Span[] {
  const { taskId, leaseId, work, runs, outcome, pid } = record
  const [start, end] = [runs.find(({ state }) => state === 'start'), runs.at(-1)]
  if (start === undefined || end === undefined || work === undefined) return []
  const span: Span = {
    traceId,
    spanId: deriveSpanId(taskId, `execute ${leaseId}`),
    parentSpanId: deriveAttemptSpanId(taskId, leaseId),
    name: `execute ${programOf(work)}`,
    kind: 'server',
    startUnixMs: start.atUnixMs,
    endUnixMs: end.atUnixMs,
    attributes: {
      'populi.task.id': String(taskId),
      'populi.lease.id': leaseId,
      'process.pid': pid,
      ...processAttributes(work, outcome),
    },
    failure: end.state === 'error' ? failureOf(outcome) : undefined,
  }
  return [span]
}

function stagesOf(history: readonly TaskHistoryEntry[]): readonly Stage[] {
  const stages: Stage[] = []
  let [change] = history
  let placedFor: string | undefined
  for (const next of history) {
    // A history entry with an unchanged state continues the current stage, unless the reason for waiting has changed.
    const isNewWait = next.state === 'queued' && next.reason !== change?.reason
    if (change === undefined || (next.state === change.state && !isNewWait)) continue
    // A task that falls back to its submitter is offered there without being placed.
    const isAtSubmitter = change.state === 'offered' && change.reason !== 'populi_remote_lease_hold'
    if (change.state === 'leasing' || isAtSubmitter) placedFor = change.reason
    stages.push({ change, next, placedFor })
    change = next
  }
  return stages
}

function rootSpan(record: TaskRecord, trace: TraceContext, placedFor: string | undefined): Span {
  const { taskId, name, work, demand, attempt, state, reason, outcome, continuesTrace } = record
  return {
    traceId: trace.traceId,
    spanId: continuesTrace ? deriveSpanId(taskId, 'task') : trace.spanId,
    parentSpanId: continuesTrace ? trace.spanId : undefined,
    name: `task ${name ?? programOf(work)}`,
    kind: 'internal',
    startUnixMs: record.createdUnixMs,
    endUnixMs: record.endedUnixMs ?? record.createdUnixMs,
    attributes: {
      'populi.task.id': taskId,
      'populi.lease.id': attempt?.leaseId,
      'populi.node': attempt?.nodeId,
      'populi.reason': reason,
      'populi.placement.reason': placedFor,
      'populi.task.state': state,
      'populi.task.attempts': record.attempts,
      'populi.task.work_type': workTypeOf(demand),
      'populi.task.gpus': demand.resources?.gpus,
    },
    failure: state !== 'failed' ? undefined : outcome?.cause === 'exited' ? failureOf(outcome) : reason,
  }
}

function runSpan(record: TaskRecord, root: Span, { first, last }: Run, isFinal: boolean): Span {
  const { taskId, work, outcome } = record
  const { leaseId, node, atUnixMs } = first.change
  const { state, reason } = last.change
  const givenUpFor = state === 'fallback' ? reason : 'attempt_given_up'
  return {
    traceId: root.traceId,
    spanId: deriveAttemptSpanId(taskId, leaseId),
    parentSpanId: root.spanId,
    name: `run ${programOf(work)}`,
    kind: 'client',
    startUnixMs: atUnixMs,
    endUnixMs: last.next.atUnixMs,
    attributes: {
      'populi.task.id': taskId,
      'populi.lease.id': leaseId,
      'populi.node': node,
      'populi.placement.reason': first.placedFor,
      ...processAttributes(work, isFinal ? outcome : undefined),
    },
    failure: isFinal ? root.failure : givenUpFor,
  }
}

function cancelSpans({ taskId, attempt, runs }: TaskRecord, root: Span): readonly Span[] {
  const asked = runs.find(({ state }) => state === 'cancel_requested')
  if (asked === undefined) return []
  const ids = { spanId: deriveSpanId(taskId, 'cancel'), parentSpanId: root.spanId }
  const attributes = { 'populi.task.id': taskId, 'populi.lease.id': attempt?.leaseId }
  return [{ ...root, ...ids, name: 'cancel', startUnixMs: asked.atUnixMs, attributes, failure: undefined }]
}

/** The outcome of placing or leasing is recorded in the next state change. */
function stageAttributes({ taskId }: TaskRecord, { change, next }: Stage): Attributes {
  const { state, node, reason, detail } = change.state === 'placing' ? next : change
  const isFromPlacement = change.state !== 'leasing' && (state === 'queued' || state === 'leasing')
  return {
    'populi.task.id': taskId,
    'populi.lease.id': (change.state === 'leasing' ? next : change).leaseId,
    'populi.node': node,
    'populi.reason': reason,
    'populi.explanation': isFromPlacement ? detail : undefined,
  }
}

const programOf = (work: Work): string =>
  'command' in work ? basename(work.command.argv[0]) : work.function.name

const processAttributes = (work: Work, outcome: Outcome | undefined): Attributes =>
  'command' in work
    ? { 'process.executable.name': programOf(work), 'process.exit.code': outcome?.exitCode }
    : { 'code.function.name': programOf(work) }

const failureOf = (outcome: Outcome | undefined): string | undefined =>
  outcome?.cause === 'exited' ? (outcome.signal ?? `exit_${outcome.exitCode}`) : outcome?.cause
