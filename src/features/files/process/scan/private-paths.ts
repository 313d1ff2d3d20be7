/** Finds the files of an upload that only a trusted worker may get (ADR 0139). */

import { existsSync } from 'node:fs'
import { hasPrivateUrl, LIMITS, PROJECT_TOOLS, tryOrUndefined } from '../../../../base/index.ts'
import { readForeignText } from '../../../../node/text-files/index.ts'
import { type Entry, isAtOrBelow, isFile, nameOf, pathsOf } from '../../core/index.ts'

/** An ignored path that a command of this folder has named, and the last task that has. */
export type NamedInput = [path: string, task: string]

interface Upload {
  readonly folder: string
  readonly entries: readonly Entry[]
  /** The ignored files that were taken for their name, and those that were taken as earlier results. */
  readonly generated: readonly string[]
  readonly ignoredResults: readonly string[]
  readonly named: readonly NamedInput[]
  /** This task, and those whose results it may still get. */
  readonly tasks: readonly string[]
  /** Whether `--with` names a path. */
  readonly isAsked: (path: string) => boolean
}

/** A command can rewrite a file that it names, such as a token that it renews. The result then stays private. */
export function findPrivatePaths(upload: Upload): string[] {
  const { folder, entries, generated, ignoredResults, named, tasks, isAsked } = upload
  const ofCommands = named.flatMap(([path, task]) =>
    !isAsked(path) && (tasks.includes(task) || ignoredResults.some((one) => isAtOrBelow(one, path)))
      ? path
      : [],
  )
  const withUrls = pathsOf(
    entries.filter(
      (entry) => isFile(entry) && namesPackages(entry.path) && mayHavePrivateUrl(`${folder}/${entry.path}`),
    ),
  )
  return [...new Set([...ofCommands, ...withUrls, ...generated])].slice(0, LIMITS.namedPathsMax)
}

export const updateNamedInputs = (
  folder: string,
  before: readonly NamedInput[],
  now: readonly NamedInput[],
): NamedInput[] => [...new Map([...before.filter(([path]) => existsSync(`${folder}/${path}`)), ...now])]

const namesPackages = (path: string): boolean =>
  PROJECT_TOOLS.lockFiles.test(nameOf(path)) || PROJECT_TOOLS.installerFiles.test(path)

/** A file that cannot be read may have one. */
const mayHavePrivateUrl = (path: string): boolean =>
  tryOrUndefined(() => hasPrivateUrl(readForeignText(path, LIMITS.dependencyFileBytesMax))) ?? true
