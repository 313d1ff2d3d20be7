/** A detached task that prints lines until it is told to end. It also writes them to a file, with which its logs can be compared. */
import { readFile, writeFile } from 'node:fs/promises'
import { expect, vi } from 'vitest'
import { type Machine, PATIENT } from './machine.ts'

export class PrintingTask {
  readonly id: string
  private readonly owner: Machine
  private readonly record: string

  private constructor(owner: Machine, id: string, record: string) {
    this.owner = owner
    this.id = id
    this.record = record
  }

  /** @param record the file for the lines. Each start of the task empties it. */
  static async submit(owner: Machine, options: readonly string[], record: string): Promise<PrintingTask> {
    const line = 'i=$((i+1)); echo "$$ $i"; echo "$$ $i" >> "$0"; sleep 0.1'
    const script = `: > "$0"; while [ ! -e "$0.end" ]; do ${line}; done; exit 3`
    const id = await owner.cli(['submit', ...options, '--', 'bash', '-c', script, record])
    return new PrintingTask(owner, id.trim(), record)
  }

  async expectOn(name: string): Promise<void> {
    await vi.waitFor(
      async () => expect(await this.owner.task(this.id)).toMatchObject({ state: 'running', node: name }),
      PATIENT,
    )
  }

  /** Lets the task end with exit code 3. */
  letEnd(): Promise<void> {
    return writeFile(`${this.record}.end`, '')
  }

  async end(): Promise<void> {
    await this.letEnd()
    await vi.waitFor(
      async () => expect(await this.owner.task(this.id)).toMatchObject({ state: 'failed' }),
      PATIENT,
    )
  }

  printed(): Promise<string> {
    return readFile(this.record, 'utf8')
  }

  /** Matches logs that end with everything that the last start of the task printed. */
  async printedLast(): Promise<RegExp> {
    return new RegExp(`(^|\n)${await this.printed()}$`)
  }
}
