/** Prints the notices of one command: the gravest few, and then the command for the rest. */

import { formatFirstFew, LIMITS, NOTICE_RANKS, type Notice, rankOf } from '../base/index.ts'

/** @param task is set if `populi files` lists the notice again. */
type TaskNotice = Notice & { readonly task?: string }

export class NoticePrinter {
  isVerbose = false
  /** The texts that the user has read, here or in the output of a task. */
  readonly seen = new Set<string>()
  private printed = 0
  private readonly rest: TaskNotice[] = []
  private readonly tell: (text: string) => Promise<void>

  constructor(tell: NoticePrinter['tell']) {
    this.tell = tell
  }

  async print(all: readonly TaskNotice[]): Promise<void> {
    const unseen = all
      .filter((one) => this.isVerbose || NOTICE_RANKS[rankOf(one)] !== 'detail')
      .filter(({ text }) => !this.seen.has(text) && this.seen.add(text))
      .sort((one, other) => rankOf(one) - rankOf(other))
    // Notices from before the start of a run must not hide that its results are missing.
    const count = Math.max(
      LIMITS.printedNoticesMax - this.printed,
      unseen[0] && rankOf(unseen[0]) === 0 ? 1 : 0,
    )
    if (!this.isVerbose) this.rest.push(...unseen.splice(count))
    this.printed += unseen.length
    for (const { text } of unseen) await this.tell(text)
  }

  async end(): Promise<void> {
    const rest = this.rest.splice(0)
    if (rest.length === 0) return
    const commands = [...new Set(rest.map(({ task }) => (task ? `\`populi files ${task}\`` : '`--verbose`')))]
    await this.tell(`for the other notices, see ${formatFirstFew(commands)}`)
  }
}

/** For a command that speaks of several tasks. */
export const nameTask = (task: string, all: readonly TaskNotice[]): TaskNotice[] =>
  all.map((one) => ({ ...one, text: `task ${task}: ${one.text}` }))
