/**
 * Takes sleep inhibitor locks by running system programs (ADR 0072). Each program holds its lock until its stdin closes, which also
 * happens when the node dies. So no lock outlives the node.
 */

import { execFile, spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { LIMITS } from '../../base/index.ts'
import { canSuspend, hasBattery, isMacos, isWsl } from '../../os/index.ts'

/**
 * - `logind` blocks a suspend. On macOS, `caffeinate` takes this part, and the other two are missing.
 * - `gnome` stops GNOME's idle timer. Before version 257, logind ignores a lock when the same account asks to suspend.
 * - `delay` makes logind announce a suspend and wait for the release of the lock.
 */
export type SleepLockKind = 'logind' | 'gnome' | 'delay'

export interface SleepLockListener {
  /** Called when the sleep lock is denied or ends unexpectedly. @param isMissing true if the program that takes the lock is not installed. */
  lost(reason: string, isMissing: boolean): void
  sleepAnnounced(): void
}

/** @returns a function that releases the lock. The listener is not called after that. */
export type TakeSleepLock = (kind: SleepLockKind, listener: SleepLockListener) => () => void

const WHO = 'Populi Mesh'
const WHY = 'Tasks or requests for models are running or waiting'
const SLEEP = ['--what=sleep', `--who=${WHO}`]
const EXIT_NOT_FOUND = 127

/**
 * Prefers `block-weak`, because since systemd 257 `block` also prevents the suspend that KDE requests when the lid closes. Older versions
 * lack `block-weak`, but their `block` behaves the same way.
 */
const WEAKEST_BLOCK =
  'systemd-inhibit --mode=block-weak "$@" 2>/dev/null || exec systemd-inhibit --mode=block "$@"'

/** A script that prints logind's signals until stdin closes. If `gdbus` exits, the lock is released too, or it would delay every suspend. */
const MONITOR =
  'exec 3<&0; { read -r _ <&3; kill 0; } & gdbus monitor --system --dest org.freedesktop.login1; kill 0'
const SLEEP_SIGNAL = 'org.freedesktop.login1.Manager.PrepareForSleep (true,)'

function commandOf(kind: SleepLockKind): readonly [string, ...string[]] {
  switch (kind) {
    case 'logind': {
      if (isMacos()) return ['caffeinate', '-i', 'cat']
      const lock = [...SLEEP, `--why=${WHY}`, 'cat']
      return hasBattery()
        ? ['sh', '-c', WEAKEST_BLOCK, 'sh', ...lock]
        : ['systemd-inhibit', '--mode=block', ...lock]
    }
    case 'gnome':
      return ['gnome-session-inhibit', '--inhibit', 'suspend', '--app-id', WHO, '--reason', WHY, 'cat']
    case 'delay':
      return [
        'systemd-inhibit',
        '--mode=delay',
        ...SLEEP,
        '--why=Tasks are bound to their machines first',
        'sh',
        '-c',
        MONITOR,
      ]
  }
}

/** A minimal environment for the lock programs: without the node's secrets, and with English errors for `isPolkitDenial`. */
function environment(): NodeJS.ProcessEnv {
  const { PATH, XDG_RUNTIME_DIR, DBUS_SESSION_BUS_ADDRESS, DBUS_SYSTEM_BUS_ADDRESS } = process.env
  return { PATH, XDG_RUNTIME_DIR, DBUS_SESSION_BUS_ADDRESS, DBUS_SYSTEM_BUS_ADDRESS, LC_ALL: 'C' }
}

export const takeSleepLock: TakeSleepLock = (kind, listener) => {
  const [program, ...args] = commandOf(kind)
  // Use a separate process group, so that `kill 0` does not reach the node and Ctrl-C does not reach the lock holder.
  const child = spawn(program, args, { env: environment(), cwd: '/', detached: true })
  let isOver = false
  let errors = ''
  const release = (): void => {
    isOver = true
    for (const pipe of child.stdio ?? []) pipe?.destroy()
    child.unref()
  }
  const lose = (reason: string, isMissing: boolean): void => {
    if (isOver) return
    release()
    listener.lost(reason, isMissing)
  }
  child.on('error', ({ code, message }: NodeJS.ErrnoException) => lose(message, code === 'ENOENT'))
  // A program that could not be started may have no pipes.
  if (child.pid === undefined) return release
  child.on('close', (code, signal) =>
    lose(errors.trim() || `${program} ended with ${code ?? signal}`, code === EXIT_NOT_FOUND),
  )
  child.stderr.on('data', (chunk: Buffer) => {
    errors = `${errors}${chunk}`.slice(0, LIMITS.sleepLockErrorCharsMax)
  })
  createInterface(child.stdout).on('line', (line) => {
    if (!isOver && line.endsWith(SLEEP_SIGNAL)) listener.sleepAnnounced()
  })
  return release
}

/** Whether polkit denied the sleep lock. @param errors the stderr of `systemd-inhibit`. */
export const isPolkitDenial = (errors: string): boolean =>
  /^Failed to inhibit: .*(denied|authentication)/im.test(errors)

/** Whether this machine can suspend and its polkit supports rules files. False under WSL, where a Linux lock cannot keep Windows awake. */
export const needsPolkitRule = (): boolean => canSuspend() && !isWsl() && existsSync('/etc/polkit-1/rules.d')

/** Tries to take logind's sleep lock, and returns true if polkit denies it. */
export function isSleepLockDenied(): Promise<boolean> {
  const args = ['--mode=block', ...SLEEP, '--why=populi doctor tries the lock', 'true']
  return new Promise((resolve) => {
    execFile(
      'systemd-inhibit',
      args,
      { env: environment(), timeout: LIMITS.sleepLockProbeMsMax },
      (_failure, _out, errors) => resolve(isPolkitDenial(errors)),
    )
  })
}
