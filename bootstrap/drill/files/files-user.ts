/** A user who submits a command with the current folder, and waits until its results are home. Whatever fails is typed again. */
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { z } from 'zod'
import type { TaskDetailView } from '../../../src/node/control/index.ts'
import type { DrillNode } from '../drill-node.ts'

const AGAIN_MS = 500

const answer = z.looseObject({ taskId: z.string() })

export class FilesUser {
  taskId: string | undefined
  /** The last exit code of `populi wait`. */
  exitCode: number | undefined
  /** What `submit` and `wait` said when they failed. */
  readonly complaints: string[] = []
  private readonly node: DrillNode
  private readonly folder: string
  private readonly leave = new AbortController()

  constructor(node: DrillNode, folder: string) {
    this.node = node
    this.folder = folder
  }

  /** Resolves when `populi wait` has returned 0. @param args those of `populi submit`. */
  async work(args: readonly string[]): Promise<void> {
    while (this.taskId === undefined && !this.leave.signal.aborted) {
      const { code, out } = await this.type('submit', ['--json', ...args])
      if (code === 0) this.taskId = answer.parse(JSON.parse(out)).taskId
    }
    while (this.exitCode !== 0 && !this.leave.signal.aborted)
      this.exitCode = (await this.type('wait', [this.taskId ?? ''])).code
  }

  /** Fetches what the attempts before the last one have left. */
  async fetchEarlier({ taskId, earlierAttempts = [] }: TaskDetailView): Promise<void> {
    for (const { attempt, home } of earlierAttempts)
      if (home === undefined) await this.type('files', [taskId, '--attempt', `${attempt}`, '--get'])
  }

  stop(): void {
    this.leave.abort()
  }

  private async type(command: string, args: readonly string[]): Promise<{ code: number; out: string }> {
    const child = this.node.node.start([command, ...args], this.folder)
    const kill = (): void => void child.kill('SIGKILL')
    this.leave.signal.addEventListener('abort', kill, { once: true })
    child.stdin.end()
    const [out, complaint, [code]] = await Promise.all([
      text(child.stdout),
      text(child.stderr),
      once(child, 'close'),
    ])
    this.leave.signal.removeEventListener('abort', kill)
    if (code === 0) return { code, out }
    this.complaints.push(`${command}: ${code} ${out}${complaint}`.trim())
    await sleep(AGAIN_MS)
    return { code: typeof code === 'number' ? code : 1, out }
  }
}
