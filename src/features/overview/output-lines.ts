/** The output of one task as text for `populi top` and the dashboard: without colours, and with the last state of each progress bar. */
import { stripVTControlCharacters } from 'node:util'
import { LIMITS } from '../../base/index.ts'

export class TaskOutputLineBuffer {
  private readonly decoder = new TextDecoder()
  private complete: string[] = []
  private last = ''

  add(piece: Uint8Array): void {
    const [first = '', ...rest] = this.decoder.decode(piece, { stream: true }).split('\n')
    this.last += first
    for (const line of rest) {
      this.complete.push(clean(this.last))
      this.last = line
    }
    // Limits the unfinished line, because a program may never print a line break.
    if (this.last.length > LIMITS.topLineCharsMax) this.last = this.last.slice(-LIMITS.topLineCharsMax)
    this.complete = this.complete.slice(-LIMITS.topLinesMax)
  }

  get lines(): readonly string[] {
    return this.last === '' ? this.complete : [...this.complete, clean(this.last)]
  }
}

/** A progress bar overwrites its line, so only the text after the last carriage return counts. */
function clean(line: string): string {
  const text = stripVTControlCharacters(line).replace(/\r+$/, '')
  return text
    .slice(text.lastIndexOf('\r') + 1)
    .slice(0, LIMITS.topLineCharsMax)
    .replaceAll('\t', '    ')
}
