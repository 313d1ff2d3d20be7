/** A progress line for file transfers that updates in place. */

import type { FileTransferProgress } from '../node/control/index.ts'
import type { CliIo } from './io.ts'
import { ProgressLine } from './progress-line.ts'
import { formatTransferProgress } from './render/files.ts'

/** A transfer that ends within this time shows no progress line. */
const SHOW_AFTER_MS = 500

export class TransferProgressLine extends ProgressLine {
  private readonly io: CliIo
  private begun:
    | { readonly way: FileTransferProgress['way']; readonly atMs: number; readonly bytes: number }
    | undefined

  constructor(io: CliIo) {
    super(io.stderr)
    this.io = io
  }

  async show(moved: FileTransferProgress, node: string | undefined): Promise<void> {
    if (!this.io.stderr.isTerminal) return
    const now = this.io.now()
    if (this.begun?.way !== moved.way) this.begun = { way: moved.way, atMs: now, bytes: moved.bytes }
    const passedMs = now - this.begun.atMs
    if (passedMs < SHOW_AFTER_MS) return
    const bytesPerSecond = ((moved.bytes - this.begun.bytes) * 1000) / passedMs
    await this.replace(formatTransferProgress(moved, node, bytesPerSecond))
  }

  replace(text: string): Promise<void> {
    return this.draw(`populi: ${text}`)
  }
}
