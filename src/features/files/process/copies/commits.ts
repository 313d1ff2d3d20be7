/** Compares the refs of a copy before and after its command, and puts the new ones into a bundle among its results. */

import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { bundleNameOf, PROJECT_TOOLS, tryOrUndefined } from '../../../../base/index.ts'
import { replaceFileSync } from '../../../../os/index.ts'
import { taskIdFromResultsId } from '../../core/index.ts'
import { readNonEmptyText, statIfExists } from '../disk.ts'
import type { CollectedResults } from '../operations.ts'
import { isGitFailure, listRefs, writeBundle } from './git-bundle.ts'
import type { Workspace } from './workspaces.ts'

const refsFileOf = ({ stateFile }: Workspace, execution: string): string =>
  stateFile(`refs-${taskIdFromResultsId(execution)}`)

/** A later attempt of a server goes on in the same repository, so the first one's refs stay. If git fails here, all refs count as new. */
export async function recordRefs(workspace: Workspace, execution: string): Promise<null> {
  const file = refsFileOf(workspace, execution)
  if (statIfExists(file) === undefined)
    replaceFileSync(file, await listRefs(workspace.folder).catch(() => ''))
  return null
}

/** A list that stays is read only by a later attempt of the same task, which has the same refs. */
export function forgetRefs(workspace: Workspace, execution: string): void {
  tryOrUndefined(() => rmSync(refsFileOf(workspace, execution), { force: true }))
}

/** @throws if the bundle cannot be written. A repository that git cannot read is named instead, so that it holds back no other result. */
export async function bundleCommits(
  workspace: Workspace,
  execution: string,
): Promise<Pick<CollectedResults, 'commits' | 'stays'>> {
  const [{ folder, state }, file] = [workspace, refsFileOf(workspace, execution)]
  if (state.phase === 'filling' || statIfExists(file) === undefined) return {}
  try {
    const commits = await bundleNewRefs(folder, taskIdFromResultsId(execution), readNonEmptyText(file) ?? '')
    return commits ? { commits } : {}
  } catch (thrown) {
    if (!isGitFailure(thrown)) throw thrown
    const hasMovedHead = (statIfExists(join(folder, '.git/logs/HEAD'))?.ctimeMs ?? 0) > (state.filledMs ?? 0)
    return hasMovedHead ? { stays: [{ path: '.git', because: 'git_failed' }] } : {}
  }
}

async function bundleNewRefs(
  copy: string,
  task: string,
  refsBefore: string,
): Promise<CollectedResults['commits']> {
  const toLines = (text: string): string[] => text.split('\n').filter(Boolean)
  const before = new Set(toLines(refsBefore))
  const now = toLines(await listRefs(copy)).filter((line) => !line.includes(PROJECT_TOOLS.scratchRefs))
  const toId = (line: string): string => line.replace(/ .*/, '')
  const known = new Set([...before].map(toId))
  const head = now.find((line) => line.endsWith(' HEAD')) ?? ''
  const refs = now.filter((line) => !before.has(line) && line !== head)
  const hasNewHead = head !== '' && !before.has(head)
  const isDetached = hasNewHead && !known.has(toId(head)) && !refs.some((line) => toId(line) === toId(head))
  if (isDetached) refs.push(`${toId(head)} refs/heads/task-${task}`)
  if (refs.length === 0) return undefined
  await writeBundle(copy, join(copy, bundleNameOf(task)), refs, [...known])
  return refs.some((line) => line.includes(' refs/heads/')) && hasNewHead && !isDetached ? 'head' : 'refs'
}
