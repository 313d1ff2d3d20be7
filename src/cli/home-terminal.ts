/** The local terminal, which shows the terminal of a remote command. */

import { openSync } from 'node:fs'
import { isatty, ReadStream } from 'node:tty'
import { tryOrUndefined } from '../base/index.ts'
import type { WindowSize } from '../node/control/index.ts'

const STREAMS = ['stdin', 'stdout', 'stderr'] as const
/** Resets the terminal modes that an interrupted program had no chance to restore. */
const RESET_MODES = [
  '\x1b[?47l', // leave the alternate screen
  '\x1b7\x1b[r\x1b8', // reset the scroll region, saving and restoring the cursor position
  '\x1b[?1000l\x1b[?1002l\x1b[?1003l\x1b[?1006l\x1b[?1004l', // disable mouse and focus reporting
  '\x1b[?2004l', // disable bracketed paste
  '\x1b[?1l\x1b>\x1b[>4m', // reset the cursor key, keypad and modifier modes
  '\x1b[m\x1b(B\x1b[?25h', // reset colours and the character set, and show the cursor
  '\r\n', // the next prompt has a line of its own
].join('')

export interface LocalTerminal {
  /** Which of stdin, stdout and stderr are TTYs. */
  readonly streams: readonly (typeof STREAMS)[number][]
  readonly size: WindowSize
  onResized(handler: (size: WindowSize) => void): void
  /** Switches to raw mode, so that keys and output pass through immediately. */
  pass(): Promise<RawModeTerminal>
}

/** The local terminal while it is attached to a remote command. */
export interface RawModeTerminal {
  /** Keystrokes from `/dev/tty`, when standard input is a pipe or a file. */
  readonly keys?: AsyncIterable<Uint8Array>
  /** Leaves raw mode. @param isCutOff also reset the screen modes, because the remote command ended before it could. */
  restore(isCutOff: boolean): void
}

export function createLocalTerminal(): LocalTerminal {
  const streams = STREAMS.filter((_, descriptor) => isatty(descriptor))
  const output = isatty(1) ? process.stdout : process.stderr
  const size = (): WindowSize => ({ columns: output.columns ?? 0, rows: output.rows ?? 0 })
  return {
    streams,
    get size() {
      return size()
    },
    onResized: (handler) => void output.on('resize', () => handler(size())),
    pass: async () => {
      const keyboard = isatty(0) ? undefined : openKeyboard()
      const restore =
        isatty(0) || keyboard !== undefined
          ? (await import('../os/native/index.ts')).enableRawMode(keyboard ?? 0)
          : () => undefined
      return {
        ...(keyboard === undefined ? {} : { keys: new ReadStream(keyboard) }),
        restore: (isCutOff) => {
          restore()
          if (isCutOff) output.write(RESET_MODES)
        },
      }
    },
  }
}

/** Opens `/dev/tty` to read keys when stdin is redirected, as `less` does. @returns `undefined` if there is no controlling terminal. */
const openKeyboard = (): number | undefined => tryOrUndefined(() => openSync('/dev/tty', 'r'))
