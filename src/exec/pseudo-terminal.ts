/**
 * A terminal for one command. The command gets the one side (`path`), and the guardian reads and writes the other.
 *
 * The guardian keeps the command's side open as well, until nothing of the command is left. Otherwise the last output could be lost when the command
 * closes it.
 */

import { closeSync, openSync, writeSync } from 'node:fs'
import { constants } from 'node:os'
import { type Readable, Writable } from 'node:stream'
import { ReadStream } from 'node:tty'
import type { CLibrary } from '../os/native/index.ts'

const O_RDWR = 2
const O_NOCTTY = 0o400
/** A program that reads no keys lets the terminal fill up. It is tried again after this time. */
const RETRY_MS = 20

export interface WindowSize {
  readonly columns: number
  readonly rows: number
}

/** The command gets a terminal of its own, for these of its streams. The others are as without one. */
export interface TerminalStart extends WindowSize {
  readonly streams: readonly ('stdin' | 'stdout' | 'stderr')[]
}

export class PseudoTerminal {
  /** What the command opens. */
  readonly path: string
  readonly output: Readable
  readonly keys: Writable
  private readonly library: CLibrary
  private readonly master: number
  private readonly slave: number

  /** @throws SystemCallError */
  constructor(library: CLibrary, size: WindowSize) {
    this.library = library
    const { master, path } = library.openTerminal()
    this.master = master
    this.path = path
    // The guardian leads a session of its own, and must not take the terminal for it.
    this.slave = openSync(path, O_RDWR | O_NOCTTY)
    this.resize(size)
    this.output = new ReadStream(master)
    this.keys = new Writable({
      write: (keys: Buffer, _, done) => this.type(keys, done),
      decodeStrings: true,
    })
  }

  resize({ columns, rows }: WindowSize): void {
    this.library.resize(this.master, columns, rows)
  }

  /** Nothing of the command is left. `output` ends after what it still holds. */
  close(): void {
    closeSync(this.slave)
    this.keys.destroy()
  }

  private type(keys: Buffer, done: (failure?: Error) => void): void {
    if (this.keys.destroyed) return done()
    let typed = 0
    try {
      typed = writeSync(this.master, keys)
    } catch (thrown) {
      const isFull = thrown instanceof Error && 'errno' in thrown && thrown.errno === -constants.errno.EAGAIN
      if (!isFull) return done(thrown instanceof Error ? thrown : undefined)
    }
    if (typed === keys.length) done()
    else setTimeout(() => this.type(keys.subarray(typed), done), RETRY_MS)
  }
}
