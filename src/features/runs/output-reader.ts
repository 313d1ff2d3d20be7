import { stripVTControlCharacters } from 'node:util'
import { LIMITS, type TaskId } from '../../base/index.ts'
import type { CoreClient, LogRequest } from '../../node/control/index.ts'

export function readOutput(
  control: Pick<CoreClient, 'logs'>,
  id: TaskId,
  tail: LogRequest['tail'],
  take: (chunk: Uint8Array) => void,
): Promise<void> {
  return control.logs(
    id,
    { follow: false, tail },
    async (event) => (event.type === 'output' ? take(event.chunk) : undefined),
    new AbortController().signal,
  )
}

/** Splits output into lines and strips colours. Each progress bar update counts as a line, and very long lines are split. */
export class LineSplitter {
  private readonly decoder = new TextDecoder()
  private readonly take: (line: string) => void
  private rest = ''

  constructor(take: (line: string) => void) {
    this.take = take
  }

  add(chunk: Uint8Array): void {
    const lines = (this.rest + this.decoder.decode(chunk, { stream: true })).split(/[\r\n]/)
    this.rest = lines.pop() ?? ''
    for (const line of lines) this.pass(line)
    if (this.rest.length > LIMITS.pageLineCharsMax) this.end()
  }

  end(): void {
    this.pass(this.rest)
    this.rest = ''
  }

  private pass(line: string): void {
    const max = LIMITS.pageLineCharsMax
    for (let at = 0; at < line.length; at += max)
      this.take(stripVTControlCharacters(line.slice(at, at + max)))
  }
}
