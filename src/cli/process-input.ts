/** Decides which part of this process's standard input is sent with a command. */

import { constants, fstatSync, openSync, readSync, type Stats, statSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { isatty } from 'node:tty'
import { LIMITS, tryOrUndefined } from '../base/index.ts'
import { openPeekableInput } from '../os/index.ts'
import { type ForwardedStdin, forwardStdinAsStream, PeekingStdinForwarder } from './stdin-forwarder.ts'

const [STDIN, STDOUT] = [0, 1]
const KEYBOARD_POLL_MS = 50

/** `/dev/null`, which a service manager or a shell gives to programs in the background. */
const isNullDevice = (stat: Stats): boolean =>
  stat.isCharacterDevice() && stat.rdev === statSync('/dev/null', { throwIfNoEntry: false })?.rdev

/**
 * @param isTyped whether the user asked for interactive input. Otherwise a terminal is forwarded only if the user has typed this very command.
 * @returns `undefined` when there is no input to forward.
 */
export async function openForwardedStdin(isTyped: boolean): Promise<ForwardedStdin | undefined> {
  const stat = statOf(STDIN)
  if (stat === undefined || stat.isDirectory() || isNullDevice(stat)) return undefined
  if (isatty(STDIN)) return isTyped ? forwardStdinAsStream(process.stdin) : openKeyboard()
  const waiting = await openPeekableInput(STDIN)
  if (waiting === undefined) return forwardStdinAsStream(process.stdin)
  return new PeekingStdinForwarder({ waiting, rest: () => process.stdin, pause })
}

/** With its output in a pipe, the keys may be meant for a pager. */
async function openKeyboard(): Promise<ForwardedStdin | undefined> {
  const native = isatty(STDOUT) ? await import('../os/native/index.ts').catch(() => undefined) : undefined
  const isInFront = (): boolean => tryOrUndefined(() => native?.leadsForegroundJob(STDIN)) === true
  const keyboard = isInFront()
    ? tryOrUndefined(() => openSync('/dev/tty', constants.O_RDONLY | constants.O_NONBLOCK))
    : undefined
  if (keyboard === undefined) return undefined
  // A read in the background would stop this process, so after Ctrl-Z and `bg` there is none.
  async function* lines(from: number): AsyncGenerator<Uint8Array> {
    const line = Buffer.alloc(LIMITS.inputPeekBytesMax)
    for (;;) {
      const bytes = isInFront() ? tryOrUndefined(() => readSync(from, line)) : undefined
      if (bytes === 0) return
      if (bytes === undefined) await pause(KEYBOARD_POLL_MS)
      else yield Buffer.from(line.subarray(0, bytes))
    }
  }
  return { ...forwardStdinAsStream(lines(keyboard)), isUnasked: true }
}

export async function hasUnreadInput(): Promise<boolean> {
  const waiting = statOf(STDIN) && (await openPeekableInput(STDIN))
  return (waiting?.peek(1)?.length ?? 0) > 0
}

/** `undefined` when the descriptor is closed. */
const statOf = (descriptor: number): Stats | undefined => tryOrUndefined(() => fstatSync(descriptor))
