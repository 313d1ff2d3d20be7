/** A progress line for file transfers that updates in place. */
import type { FileTransferProgress } from '../node/control/index.ts'
import type { CliIo } from './io.ts'
import { formatTransferProgress } from './render/files.ts'
import { cutText } from './render/text.ts'

/** A transfer that ends within this time shows no progress line. */
const QUIET_MS = 500
const CLEAR = '\r\x1b[K'

export class TransferProgressLine {
  private readonly io: CliIo
  private begun:
    | { readonly way: FileTransferProgress['way']; readonly atMs: number; readonly bytes: number }
    | undefined
  private isShown = false

  constructor(io: CliIo) {
    this.io = io
  }

  async show(moved: FileTransferProgress, node: string | undefined): Promise<void> {
    const { stderr } = this.io
    if (!stderr.isTerminal) return
    const now = this.io.now()
    if (this.begun?.way !== moved.way) this.begun = { way: moved.way, atMs: now, bytes: moved.bytes }
    const passedMs = now - this.begun.atMs
    if (passedMs < QUIET_MS) return
    const bytesPerSecond = ((moved.bytes - this.begun.bytes) * 1000) / passedMs
    await this.replace(formatTransferProgress(moved, node, bytesPerSecond))
  }

  async replace(text: string): Promise<void> {
    const { stderr } = this.io
    if (!stderr.isTerminal) return
    this.isShown = true
    await stderr.write(`${CLEAR}${cutText(`populi: ${text}`, (stderr.columns ?? 80) - 1)}`)
  }

  /** Clears the line before other text is printed. */
  async clear(): Promise<void> {
    if (!this.isShown) return
    this.isShown = false
    await this.io.stderr.write(CLEAR)
  }
}
