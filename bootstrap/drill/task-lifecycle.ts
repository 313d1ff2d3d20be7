/**
 * The command that the drill's tasks run. It records its own lifecycle, so that overlapping executions are detected from
 * what really ran and not from the reports of nodes. Each execution writes one file with a line every 20 ms, by the
 * boot clock that all nodes on this machine share.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** Added to each line, so that a full disk is noticed soon. Disks allocate whole pages. */
const PADDING = '.'.repeat(2000)

/**
 * The script starts no other process. It sleeps by reading from a pipe without a writer. `/proc/uptime` has a
 * resolution of 10 ms.
 */
const scriptWith = (work: string): string => `
life="$DRILL_LIFECYCLE/\${POPULI_FENCING_TOKEN:-0}.$$.$RANDOM"
mark() { read -r up _ < /proc/uptime; echo "$1 $up" >> "$life"; }
exec {quiet}<> <(:)
mark start
${work}
echo begin
n=0
until [ -e "$DRILL_LIFECYCLE/finish" ]; do
  n=$((n + 1))
  ((n % 5 == 1)) && echo "line $((n / 5)) ${PADDING}"
  read -r -t 0.02 -u "$quiet" _
  mark beat
done
mark end
echo over
`

export interface ExecutionLifecycle {
  /** Fencing token; 0 for an execution without a lease. */
  readonly token: number
  readonly pid: number
  readonly startMs: number
  /** Time of the last line. */
  readonly lastMs: number
  /** Whether the execution ended by itself. */
  readonly isOver: boolean
}

export class TaskLifecycle {
  readonly folder: string
  readonly argv: readonly string[]

  /** @param work is done by each execution when it has started, in bash and without other programs. */
  constructor(folder: string, work = '') {
    this.folder = folder
    this.argv = ['bash', '-c', scriptWith(work)]
    mkdirSync(folder, { recursive: true })
  }

  get env(): Readonly<Record<string, string>> {
    return { DRILL_LIFECYCLE: this.folder }
  }

  /** Lets every execution end, including those that have not started yet. */
  finish(): void {
    writeFileSync(join(this.folder, 'finish'), '')
  }

  get hasBegun(): boolean {
    return readdirSync(this.folder).some((name) => name !== 'finish')
  }

  get isFinishing(): boolean {
    return existsSync(join(this.folder, 'finish'))
  }

  executions(): readonly ExecutionLifecycle[] {
    const names = readdirSync(this.folder).filter((name) => name !== 'finish')
    const all = names.flatMap((name) => generationOf(name, readFileSync(join(this.folder, name), 'utf8')))
    return all.sort((a, b) => a.startMs - b.startMs)
  }
}

/** @param name `token.pid.random`, because containers repeat their pids. */
export function generationOf(name: string, text: string): readonly ExecutionLifecycle[] {
  // KILL may have cut the last line.
  const lines = text.split('\n').slice(0, -1)
  const marks = lines.map((line) => line.split(' ')).map(([what, at]) => ({ what, atMs: Number(at) * 1000 }))
  const [first, last] = [marks[0], marks.at(-1)]
  if (first === undefined || last === undefined) return []
  const [token, pid] = name.split('.').map(Number)
  return [
    {
      token: token ?? 0,
      pid: pid ?? 0,
      startMs: first.atMs,
      lastMs: last.atMs,
      isOver: last.what === 'end',
    },
  ]
}

/** Finds two executions of one task at the same time, which must never happen. */
export function overlaps(executions: readonly ExecutionLifecycle[]): readonly string[] {
  return executions.flatMap((one, index) =>
    executions
      .slice(index + 1)
      .filter((other) => other.startMs < one.lastMs)
      .map(
        (other) =>
          `process ${other.pid} (token ${other.token}) began at ${other.startMs}, and ${one.pid} (token ${one.token}) lived until ${one.lastMs}`,
      ),
  )
}

/**
 * Whether the output of the last execution is complete. Each execution prints `begin`, `line 0`, `line 1`, …, `over`.
 */
export function isWhole(output: string): boolean {
  const lines = output.replaceAll(` ${PADDING}`, '').split('\n').slice(0, -1)
  const [begin, ...own] = lines.slice(lines.lastIndexOf('begin'))
  const right = own.map((_, index) => (index < own.length - 1 ? `line ${index}` : 'over'))
  return begin === 'begin' && own.length > 0 && own.join() === right.join()
}
