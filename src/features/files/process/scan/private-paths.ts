/** Finds the files of an upload that only a trusted worker may get (ADR 0139). */

import { existsSync } from 'node:fs'
import { posix } from 'node:path'
import { hasPrivateUrl, isAtOrBelow, LIMITS, PROJECT_TOOLS, tryOrUndefined } from '../../../../base/index.ts'
import { readForeignText } from '../../../../node/text-files/index.ts'
import { type Entry, isFile, nameOf, parentOf, pathsOf } from '../../core/index.ts'

/** An ignored path that a command of this folder has named, and the last task that has. */
export type NamedInput = [path: string, task: string]

interface Upload {
  readonly folder: string
  readonly entries: readonly Entry[]
  /** The ignored files that were taken for their name, and those that were taken as earlier results. */
  readonly generated: readonly string[]
  readonly ignoredResults: readonly string[]
  /** The paths that this command names. */
  readonly words: readonly string[]
  readonly named: readonly NamedInput[]
  /** This task, and those whose results it may still get. */
  readonly tasks: readonly string[]
  /** Whether `--with` names a path. */
  readonly isAsked: (path: string) => boolean
}

/** A command can rewrite a file that it names, such as a token that it renews. The result then stays private. */
export function findPrivatePaths(upload: Upload): string[] {
  const { generated, ignoredResults, named, tasks, isAsked } = upload
  const ofCommands = named.flatMap(([path, task]) =>
    !isAsked(path) && (tasks.includes(task) || ignoredResults.some((one) => isAtOrBelow(one, path)))
      ? path
      : [],
  )
  return [...new Set([...ofCommands, ...findPrivateUrls(upload), ...generated])].slice(
    0,
    LIMITS.namedPathsMax,
  )
}

/**
 * The paths of `--with` that stay private when a task is repeated.
 * Without the list of the earlier task, all of them count, until `--with` names them again.
 */
export const listInheritedPrivatePaths = (
  earlier: readonly string[] | undefined,
  inherited: readonly string[],
  { also, checkpoint }: { readonly also: readonly string[]; readonly checkpoint?: string | undefined },
): string[] =>
  inherited
    .filter((path) => (earlier?.includes(path) ?? path !== checkpoint) && !also.includes(path))
    .slice(0, LIMITS.namedPathsMax)

export const updateNamedInputs = (
  folder: string,
  before: readonly NamedInput[],
  now: readonly NamedInput[],
): NamedInput[] => [...new Map([...before.filter(([path]) => existsSync(`${folder}/${path}`)), ...now])]

export const namesPackages = (path: string): boolean =>
  PROJECT_TOOLS.lockFiles.test(nameOf(path)) || PROJECT_TOOLS.installerFiles.test(path)

const INCLUDED = /^[ \t]*(?:- +)?(?:-[rc]|--requirement|--constraint)[ \t=]*["']?([^\s"']+)/gm
/** PEP 723. */
const SCRIPT_METADATA = /^# \/\/\/ script\r?$.*?^# \/\/\//ms

/** Searches the files that name packages, those that they include, and the metadata of the command's scripts. */
function findPrivateUrls({ folder, entries, words }: Upload): string[] {
  const files = pathsOf(entries.filter(isFile))
  const read = (path: string): string | undefined =>
    tryOrUndefined(() => readForeignText(`${folder}/${path}`, LIMITS.dependencyFileBytesMax))
  const scripts = words.filter((path) => path.endsWith('.py') && files.includes(path))
  const found = scripts.filter((path) => hasPrivateUrl(SCRIPT_METADATA.exec(read(path) ?? '')?.[0] ?? ''))
  const searched = new Set(files.filter(namesPackages))
  // A set's iterator also visits what is added meanwhile.
  for (const path of searched) {
    const text = read(path)
    // A file that cannot be read may have one.
    if (text === undefined || hasPrivateUrl(text)) found.push(path)
    for (const [, name = ''] of text?.matchAll(INCLUDED) ?? []) {
      const included = posix.join(parentOf(path), name)
      if (!searched.has(included) && files.includes(included)) searched.add(included)
    }
  }
  return found
}
