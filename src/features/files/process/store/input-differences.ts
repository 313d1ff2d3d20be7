/** Compares the inputs of two submissions, or of one with its folder as it is now. */

import { readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { createTwoFilesPatch, FILE_HEADERS_ONLY } from 'diff'
import type { z } from 'zod'
import {
  CodedError,
  hasPrivateUrl,
  type inputDifferenceSchema,
  isAtOrBelow,
  LIMITS,
  looksLikeCredential,
  PROJECT_TOOLS,
  toUserPath,
  tryOrUndefined,
} from '../../../../base/index.ts'
import {
  type Entry,
  haveSameStamps,
  indexByPath,
  isFile,
  isRepositoryName,
  nameOf,
  placeAtHome,
} from '../../core/index.ts'
import { compareFileContents } from '../placing/versions.ts'
import { EarlierResults } from '../scan/earlier-results.ts'
import { readGitView } from '../scan/git-view.ts'
import { addOutsideEntries } from '../scan/outside-scan.ts'
import { namesPackages } from '../scan/private-paths.ts'
import { scanFolder } from '../scan/scan.ts'
import type { GitState } from '../transfer/wire.ts'
import type { FolderSnapshotStore } from './store.ts'
import type { Submission } from './submissions.ts'

type Comparison = {
  readonly one: string
  readonly other?: string | undefined
  readonly secretFiles: readonly string[]
}
type Difference = z.infer<typeof inputDifferenceSchema>

const ENV_FILE = /^\.env(rc)?(\.|$)|\.env$/
/** The start of a line of a patch that sets something, in YAML, JSON, TOML, INI or code. */
const SETTING = /^.[\s-]*["']?(\w[\w.-]*)["']?\s*[:=]\s*/

interface Inputs {
  readonly folder: string
  readonly entries: readonly Entry[]
}

interface ChangedInput {
  readonly path: string
  readonly before: Entry | undefined
  readonly after: Entry | undefined
  /** Where the content of each side is, unless it is gone. */
  readonly places: readonly (string | undefined)[]
}

/** @throws CodedError `files.inputs_unknown` */
export function requireSubmission(store: FolderSnapshotStore, task: string): Submission {
  const found = store.submissions.find(task)
  if (found === undefined) throw new CodedError('files.inputs_unknown', { taskId: task })
  return found
}

export function listChangedInputs(store: FolderSnapshotStore, one: Inputs, other: Inputs): ChangedInput[] {
  const [old, now] = [one, other].map(({ entries }) =>
    indexByPath(
      entries.filter(({ kind, path }) => kind !== 'folder' && !path.split('/').some(isRepositoryName)),
    ),
  ) as [Map<string, Entry>, Map<string, Entry>]
  const locate = ({ folder }: Inputs, entry: Entry | undefined): string | undefined => {
    const found = isFile(entry) ? store.locate(folder, entry) : undefined
    return typeof found === 'object' ? placeAtHome(folder, found.path) : found
  }
  return [...new Set([...old.keys(), ...now.keys()])].sort().flatMap((path) => {
    const [before, after] = [old.get(path), now.get(path)]
    if (before?.kind === 'link' && after?.kind === 'link' && before.target === after.target) return []
    if (isFile(before) && isFile(after) && haveSameStamps(before, after)) return []
    const places = [locate(one, before), locate(other, after)]
    const [a, b] = places
    const isSame =
      a &&
      b &&
      isFile(before) &&
      isFile(after) &&
      before.size === after.size &&
      compareFileContents(a, b) === 'same'
    return isSame ? [] : { path, before, after, places }
  })
}

/** Without `other`, it compares with the folder, whose state is then in `git`. */
export async function compareInputs(
  store: FolderSnapshotStore,
  { one, other, secretFiles }: Comparison,
): Promise<{ files: Difference[]; changed: number; git: GitState | undefined }> {
  const first = requireSubmission(store, one)
  const inputsOf = (submission: Submission): Inputs => ({ ...submission, entries: submission.readEntries() })
  const { git, ...second } =
    other === undefined
      ? await scanNow(store, first)
      : { ...inputsOf(requireSubmission(store, other)), git: undefined }
  const changed = listChangedInputs(store, inputsOf(first), second)
  const isSecret = (path: string): boolean =>
    ENV_FILE.test(nameOf(path)) ||
    [first, second].some(({ folder }) => secretFiles.includes(resolve(folder, path)))
  const untracked = [one, other ?? []].flat().flatMap((task) => {
    const { about, also } = requireSubmission(store, task)
    return [...(about.privatePaths ?? []), ...also]
  })
  const isResult = ({ before, after }: ChangedInput): boolean =>
    [before, after].every(
      (entry) => entry === undefined || (isFile(entry) && store.made.list(entry).length > 0),
    )
  let bytesLeft: number = LIMITS.diffBytesMax
  const describe = (input: ChangedInput): Difference => {
    const { before, after, places } = input
    const path = toUserPath(input.path)
    const change = before === undefined ? 'added' : after === undefined ? 'removed' : 'changed'
    const sides = [before, after]
    if (isResult(input)) return { path, change, because: 'result' }
    const isUntracked = untracked.some((outer) => isAtOrBelow(path, outer))
    if (isSecret(path) || (isUntracked && PROJECT_TOOLS.credentialFiles.test(path)))
      return { path, change, because: 'secret' }
    if (sides.some((entry, at) => isFile(entry) && !places[at])) return { path, change, because: 'gone' }
    if (sides.some((entry) => isFile(entry) && entry.size > bytesLeft))
      return { path, change, because: 'large' }
    const [a, b] = sides.map((entry, at) => readText(entry, places[at]))
    if (a === undefined || b === undefined) return { path, change, because: 'binary' }
    if ((namesPackages(path) || isUntracked) && [a, b].some(hasPrivateUrl))
      return { path, change, because: 'secret' }
    const names = [before ? join('a', path) : '/dev/null', after ? join('b', path) : '/dev/null'] as const
    const options = { context: 3, maxEditLength: LIMITS.diffLinesMax, headerOptions: FILE_HEADERS_ONLY }
    const patch = createTwoFilesPatch(...names, a, b, undefined, undefined, options)
    if (patch === undefined) return { path, change, because: 'large' }
    bytesLeft -= patch.length
    return isUntracked && showsCredential(patch)
      ? { path, change, because: 'secret' }
      : { path, change, patch }
  }
  return { files: changed.slice(0, LIMITS.diffFilesMax).map(describe), changed: changed.length, git }
}

/** The first two lines name the file. */
const showsCredential = (patch: string): boolean =>
  patch
    .split('\n')
    .slice(2)
    .some((line) => {
      const [start = '', name = ''] = SETTING.exec(line) ?? []
      return looksLikeCredential(name, line.slice(start.length).replace(/["',\r]/g, ''))
    })

async function scanNow(store: FolderSnapshotStore, { folder, also, about, outside }: Submission) {
  const { view, state } = await readGitView(folder)
  const placed = store.placed.of(folder)
  const results = new EarlierResults(placed, [])
  const inside = scanFolder(folder, [], {
    alsoIfThere: also,
    keep: about.keep ?? [],
    results,
    git: view,
  })
  const { entries } = addOutsideEntries(inside, outside, { keep: about.keep, placed })
  return { folder, entries, git: await state }
}

/** @returns `undefined` for content that is no text in UTF-8. */
function readText(entry: Entry | undefined, place: string | undefined): string | undefined {
  if (entry?.kind === 'link') return `link to ${entry.target}\n`
  const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })
  const text = place === undefined ? '' : tryOrUndefined(() => decoder.decode(readFileSync(place)))
  return text?.includes('\0') ? undefined : text
}
