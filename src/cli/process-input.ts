/** Decides which part of this process's standard input is sent with a command. */

import { fstatSync, type Stats, statSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { isatty } from 'node:tty'
import { tryOrUndefined } from '../base/index.ts'
import { openPeekableInput } from '../os/index.ts'
import { type ForwardedStdin, forwardStdinAsStream, PeekingStdinForwarder } from './passed-input.ts'

const STDIN = 0

/** `/dev/null`, which a service manager or a shell gives to programs in the background. */
const isNullDevice = (stat: Stats): boolean =>
  stat.isCharacterDevice() && stat.rdev === statSync('/dev/null', { throwIfNoEntry: false })?.rdev

/**
 * @param isTyped whether the user asked for interactive input. Otherwise stdin is not forwarded when it is a terminal.
 * @returns `undefined` when there is no input to forward.
 */
export async function openForwardedStdin(isTyped: boolean): Promise<ForwardedStdin | undefined> {
  const stat = statOf(STDIN)
  if (stat === undefined || stat.isDirectory() || isNullDevice(stat)) return undefined
  if (isatty(STDIN)) return isTyped ? forwardStdinAsStream(process.stdin) : undefined
  const waiting = await openPeekableInput(STDIN)
  if (waiting === undefined) return forwardStdinAsStream(process.stdin)
  return new PeekingStdinForwarder({ waiting, rest: () => process.stdin, pause })
}

export async function hasUnreadInput(): Promise<boolean> {
  const waiting = statOf(STDIN) && (await openPeekableInput(STDIN))
  return (waiting?.peek(1)?.length ?? 0) > 0
}

/** `undefined` when the descriptor is closed. */
const statOf = (descriptor: number): Stats | undefined => tryOrUndefined(() => fstatSync(descriptor))
