/**
 * The keys of `populi ssh`, in the folder `ssh` of the data directory. This machine makes all of them, also one for each host, and sends
 * that at the start of a connection. So a host is known before its first answer, and keeps no key.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { CodedError, tryOrUndefined } from '../../../base/index.ts'
import { replaceFileSync, syncPath } from '../../../os/index.ts'

export const HOST_SUFFIX = '.populi'

export const identityFileOf = (dataDir: string): string => join(dataDir, 'ssh', 'identity', 'key')
/** @param host in lower case with its suffix, or `%h`. */
export const knownHostsFileOf = (dataDir: string, host: string): string => join(dataDir, 'ssh', host, 'known')

/** @returns the private and the public key, which are made on first use. @throws CodedError `ssh.no_client` */
export async function ensureKey(dataDir: string, name: string): Promise<{ secret: string; known: string }> {
  const folder = join(dataDir, 'ssh', name)
  if (!existsSync(folder)) {
    mkdirSync(join(dataDir, 'ssh'), { recursive: true, mode: 0o700 })
    const made = mkdtempSync(join(dataDir, 'ssh', '.new-'))
    try {
      generate(join(made, 'key'))
      replaceFileSync(join(made, 'known'), `${name} ${readFileSync(join(made, 'key.pub'), 'utf8')}`)
      await Promise.all(['key', 'key.pub'].map((file) => syncPath(join(made, file))))
      // This fails if another connection was faster.
      tryOrUndefined(() => renameSync(made, folder))
      await syncPath(join(dataDir, 'ssh'))
    } finally {
      rmSync(made, { recursive: true, force: true })
    }
  }
  const read = (file: string): string => readFileSync(join(folder, file), 'utf8')
  return { secret: read('key'), known: read('key.pub').trim() }
}

function generate(file: string): void {
  try {
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-C', 'populi', '-f', file], {
      stdio: 'pipe',
    })
  } catch (cause) {
    throw (cause as NodeJS.ErrnoException).code === 'ENOENT' ? new CodedError('ssh.no_client') : cause
  }
}
