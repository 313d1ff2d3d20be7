import { setImmediate as nextTurn } from 'node:timers/promises'
import { listProcesses, type ProcessInfo, readProcess, readProcessVariables } from '../os/index.ts'
import { EXECUTION_MARKER_PREFIX, MARKER_VARIABLE_PREFIX } from './markers.ts'

/** A snapshot of the machine's processes. Each one's markers are read lazily, at most once. */
export class ProcessTable {
  readonly processes: readonly ProcessInfo[]
  private readonly byPid: ReadonlyMap<number, ProcessInfo>
  private readonly byParent: ReadonlyMap<number, readonly ProcessInfo[]>
  private readonly marks = new Map<number, readonly string[] | undefined>()
  private complete = true

  /** @param since pids of recently started processes; older processes may be omitted. `undefined` lists all (see `listProcesses`). */
  constructor(since: readonly number[] | undefined) {
    this.processes = listProcesses(since)
    this.byPid = new Map(this.processes.map((info) => [info.pid, info]))
    this.byParent = Map.groupBy(this.processes, (info) => info.parent)
  }

  get(pid: number): ProcessInfo | undefined {
    return this.byPid.get(pid)
  }

  childrenOf(pid: number): readonly ProcessInfo[] {
    return this.byParent.get(pid) ?? []
  }

  /** Whether the process's environment contains the marker. @param marker `NAME=value`, see `markers.ts`. */
  carries(pid: number, marker: string): boolean {
    return this.marksOf(pid)?.includes(marker) === true
  }

  /** Whether the process's markers cannot be read, for example because it belongs to root or has exited. */
  isUnreadable(pid: number): boolean {
    return this.marksOf(pid) === undefined
  }

  /** Whether the process carries the mark of any execution. */
  isMarked(pid: number): boolean {
    return this.marksOf(pid)?.some((mark) => mark.startsWith(EXECUTION_MARKER_PREFIX)) === true
  }

  /** False if a process exited before its markers were read, so that its owner and children are unknown. */
  get isComplete(): boolean {
    return this.complete
  }

  private marksOf(pid: number): readonly string[] | undefined {
    return this.marks.has(pid) ? this.marks.get(pid) : this.readMarks(pid)
  }

  private readMarks(pid: number): readonly string[] | undefined {
    const marks = readProcessVariables(pid, MARKER_VARIABLE_PREFIX)
    if ((marks ?? []).length === 0 && readProcess(pid)?.alive !== true) this.complete = false
    this.marks.set(pid, marks)
    return marks
  }
}

/** The processes that the pending snapshot must include: all, or those started since any of these pids. */
let wanted: number[] | 'all' = []
let next: Promise<ProcessTable> | undefined

/**
 * Takes a fresh process snapshot. Callers in the same event loop iteration share it, because it reads several files per process and
 * hundreds of executions search at once when a node stops.
 *
 * @param since the pid of a recently started process; older processes may be omitted. `undefined` lists all processes.
 */
export function snapshotProcessTable(since: number | undefined): Promise<ProcessTable> {
  if (since === undefined) wanted = 'all'
  else if (wanted !== 'all') wanted.push(since)
  next ??= nextTurn().then(() => {
    const pids = wanted === 'all' ? undefined : wanted
    wanted = []
    next = undefined
    return new ProcessTable(pids)
  })
  return next
}
