/**
 * A pseudo-terminal for one command. The command opens the slave side (`path`), and the guardian uses the master side.
 *
 * The guardian also keeps the slave side open until all of the command's processes have exited. Otherwise the last output could be lost.
 */

import { closeSync, openSync, writeSync } from 'node:fs'
import { constants } from 'node:os'
import { type Readable, Writable } from 'node:stream'
import { ReadStream } from 'node:tty'
import type { CLibrary } from '../os/native/index.ts'

const O_RDWR = 2
const O_NOCTTY = 0o400
/** Delay before retrying a write when the terminal's input buffer is full. */
const RETRY_MS = 20

export interface WindowSize {
  readonly columns: number
  readonly rows: number
  /** The user has closed the window. */
  readonly isClosed?: true | undefined
}

/** Connects the listed streams of the command to a new pseudo-terminal. Its other streams are unaffected. */
export interface PseudoTerminalOptions extends WindowSize {
  readonly streams: readonly ('stdin' | 'stdout' | 'stderr')[]
}

export class PseudoTerminal {
  /** The path of the slave side, which the command opens. */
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
    // O_NOCTTY: the guardian is a session leader, and must not acquire this terminal as its controlling terminal.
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

  /** Call this after all of the command's processes have exited. `output` ends once its buffered data is read. */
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
