/** Decides whether a command may run with its worker's packages after a failed build (ADR 0127). */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { formatFirstFew, isPrivateUrl, type PythonEnvironment } from '../../../base/index.ts'
import { type Installed, isSeed, type LocalPackages, type Package, parseDigest } from '../core/installed.ts'
import { isLoginMissing } from '../core/installer-output.ts'
import { matchesDigest } from './home/installed-files.ts'

export interface WorkerPackage extends Package {
  /** Its metadata folder. Absent in a guest's sandbox. */
  readonly info?: string | undefined
}

/** @param cause why the build has failed. */
export function findPrivatePart(
  { privateParts, indexes = [] }: PythonEnvironment,
  cause: string,
): string | undefined {
  if (privateParts?.length) return formatFirstFew(privateParts)
  return isLoginMissing(cause) || indexes.some(({ url }) => isPrivateUrl(url)) ? 'a private index' : undefined
}

/**
 * The code of home in whose place the worker's would run, although no version shows a difference. A package that the worker lacks fails
 * at its import. @param found `undefined` if the worker's packages could not be listed.
 */
export async function findReplacedCode(
  { packages, edits = [], dataEdits = [] }: Installed,
  { names = [] }: LocalPackages,
  found: readonly WorkerPackage[] | undefined,
): Promise<string | undefined> {
  const edited = [...edits, ...dataEdits].map(([path]) => path)
  if (edited.length > 0) return `your edits to ${formatFirstFew(edited)}`
  const ofNoIndex = [...names, ...packages.flatMap(({ name, url }) => (url === undefined ? [] : name))]
  const replaced = ofNoIndex.filter((name) => found?.some((one) => one.name === name) ?? true)
  for (const { name, version, url, digest = '' } of packages) {
    const { info, version: own } = found?.find((one) => one.name === name) ?? {}
    const { sources, platformTag } = parseDigest(digest)
    // Only a pure wheel is the same on every system.
    if (url !== undefined || sources === undefined || platformTag !== undefined || isSeed(name)) continue
    if (own !== version || info === undefined || !existsSync(join(info, 'RECORD'))) continue
    if (!(await matchesDigest(info, digest, 'sources'))) replaced.push(name)
  }
  return replaced.length > 0 ? `your own ${formatFirstFew(replaced)}` : undefined
}
