/** Collects evidence for the gates from the files and listeners of this machine. */

import { statSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { quoteForShell } from '../../../base/index.ts'
import { isLoopback } from '../../../base/values/index.ts'
import type { OwnInterface } from '../../../net/interfaces/index.ts'
import { fromJson } from '../../../node/index.ts'
import { DRILL_FILE, type DrillView, drillSchema } from '../spec.ts'

/** Reads the saved result of the last drill. Returns `undefined` if the file is missing or unreadable. */
export const readDrillResult = (dataDir: string): Promise<DrillView | undefined> =>
  readFile(join(dataDir, DRILL_FILE), 'utf8')
    .then((text) => fromJson(drillSchema, text, 'result of the drill'))
    .catch(() => undefined)

/** Returns a warning for each world-readable secret file. Group-readable files are fine, because service managers pass secrets that way. */
export const listReadableSecretWarnings = (paths: readonly string[]): readonly string[] =>
  paths
    .filter((path) => ((statSync(path, { throwIfNoEntry: false })?.mode ?? 0) & 0o004) !== 0)
    .map((path) => `a secret is readable for all: ${quoteForShell(['chmod', '600', path])}`)

/** Returns a warning for each URL that sends tokens over the network unencrypted. @param urls the URLs at which the node accepts tokens. */
export function listPlaintextUrlWarnings(
  urls: readonly string[],
  interfaces: readonly OwnInterface[],
): readonly string[] {
  const encrypted = interfaces.flatMap(({ kind, addresses }) => (kind === 'overlay' ? addresses : []))
  return urls
    .filter((url) => {
      const { protocol, hostname } = new URL(url)
      const host = hostname.replace(/^\[|\]$/g, '')
      return protocol === 'http:' && !isLoopback(host) && !encrypted.includes(host)
    })
    .map((url) => `${url} takes tokens in the clear: use TLS or an overlay network`)
}
