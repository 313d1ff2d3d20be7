/** macOS has no `/proc` or `/sys`, so system information comes from command-line tools. */
import { execFile, execFileSync } from 'node:child_process'
import { CodedError, LIMITS } from '../../base/index.ts'

export const isMacos = (): boolean => process.platform === 'darwin'

/** @param command the words after `populi`. @throws CodedError `exec.linux_only` */
export function refuseOnMacos(command: string): void {
  if (isMacos()) throw new CodedError('exec.linux_only', { command })
}

/**
 * Returns a function that gives the latest output of a program, or an empty text if it failed. Only the first call waits for the
 * program. Later calls refresh stale output in the background, because the node's event loop must not block.
 */
export function cacheProgramOutput(program: string, args: readonly string[]): () => string {
  let latest: string | undefined
  let askedAt = 0
  return () => {
    if (latest !== undefined && performance.now() - askedAt < LIMITS.macosOutputAgeMsMax) return latest
    askedAt = performance.now()
    const env = { PATH: `${process.env['PATH'] ?? '/bin'}:/usr/bin`, LC_ALL: 'C' }
    const options = { env, encoding: 'utf8', timeout: LIMITS.macosProgramMsMax } as const
    if (latest !== undefined) {
      execFile(program, args, options, (failure, stdout) => {
        if (failure === null) latest = stdout
      })
      return latest
    }
    try {
      latest = execFileSync(program, args, { ...options, stdio: ['ignore', 'pipe', 'ignore'] })
    } catch {
      latest = ''
    }
    return latest
  }
}
