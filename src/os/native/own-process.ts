/** Restricts this process and replaces it with another program. The restrictions belong to the calling thread, which `exec` keeps. */

import { readdirSync, writeSync } from 'node:fs'
import { getSystemErrorName } from 'node:util'
import koffi from 'koffi'
import { SystemCallError } from './c-library.ts'

/** As in prctl.h, fcntl.h and landlock.h. The system calls of Landlock have the same numbers on all processors. */
const PR_SET_NO_NEW_PRIVS = 38
const [F_SETFD, FD_CLOEXEC] = [2, 1]
const O_CLOEXEC = 0o2_000_000
const SIG_IGN = 1
const [LANDLOCK_CREATE_RULESET, LANDLOCK_RESTRICT_SELF] = [444, 446]
const LANDLOCK_SCOPE_ABSTRACT_UNIX_SOCKET = 1n

export class CurrentProcessSyscalls {
  private readonly library = koffi.load(null)

  /**
   * Blocks this process and its descendants from abstract unix sockets created by other processes.
   * @returns false if the kernel lacks support: before Linux 6.12, or without Landlock.
   */
  scopeAbstractSockets(): boolean {
    const rules = BigUint64Array.of(0n, 0n, LANDLOCK_SCOPE_ABSTRACT_UNIX_SOCKET)
    const create = this.library.func('syscall', 'long', ['long', 'void *', 'ulong', 'ulong'])
    const ruleset = create(LANDLOCK_CREATE_RULESET, rules, rules.byteLength, 0)
    if (ruleset < 0) return false
    const prctl = this.library.func('prctl', 'int', ['int', 'ulong', 'ulong', 'ulong', 'ulong'])
    checked(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
    checked(
      this.library.func('syscall', 'long', ['long', 'long', 'ulong'])(LANDLOCK_RESTRICT_SELF, ruleset, 0),
    )
    return true
  }

  /** Creates an in-memory file that stays open across `exec`, at offset 0. @returns its descriptor. */
  memoryFile(bytes: Uint8Array): number {
    const file = checked(this.library.func('memfd_create', 'int', ['str', 'uint'])('populi', 0))
    for (let at = 0; at < bytes.length;) at += writeSync(file, bytes, at, bytes.length - at, at)
    return file
  }

  /** Creates a blocking pipe that is closed on `exec`. */
  pipe(): readonly [read: number, write: number] {
    const ends = Buffer.alloc(8)
    checked(this.library.func('pipe2', 'int', ['void *', 'int'])(ends, O_CLOEXEC))
    return [ends.readInt32LE(0), ends.readInt32LE(4)]
  }

  /** Marks every open file except the standard streams and `kept` as close-on-exec. */
  passOnlyStandardStreams(kept?: number): void {
    const fcntl = this.library.func('fcntl', 'int', ['int', 'int', 'int'])
    // Set the flag on every descriptor explicitly: Node.js marks the standard streams close-on-exec, while LevelDB leaves its files unmarked.
    for (const file of readdirSync('/proc/self/fd').map(Number))
      fcntl(file, F_SETFD, file > 2 && file !== kept ? FD_CLOEXEC : 0)
  }

  /** Makes this process ignore the signal, also after `exec`. */
  ignore(signal: number): void {
    this.library.func('signal', 'intptr', ['int', 'intptr'])(signal, SIG_IGN)
  }

  /** Replaces this process with another program. Never returns; throws on failure. @param environment variables as `NAME=value`. */
  exec(argv: readonly [string, ...string[]], environment: readonly string[]): void {
    const execve = this.library.func('execve', 'int', ['str', 'str *', 'str *'])
    checked(execve(argv[0], [...argv, null], [...environment, null]))
  }
}

function checked(result: number): number {
  if (result < 0) throw new SystemCallError(getSystemErrorName(-koffi.errno()))
  return result
}
