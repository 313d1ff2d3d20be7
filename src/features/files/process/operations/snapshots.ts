/** On a submitter or keeper: the inputs of its tasks. */

import { dirname } from 'node:path'
import type { TaskRanges } from '../../../../base/index.ts'
import type { SurveyRequest } from '../../spec.ts'
import type { FilesParts } from '../parts.ts'
import { copyStoredInputs } from '../placing/stored-results.ts'
import { EarlierResults } from '../scan/earlier-results.ts'
import { readGitView } from '../scan/git-view.ts'
import { FolderSurvey, MentionCache } from '../scan/survey.ts'
import { compareInputs } from '../store/input-differences.ts'
import { receiveSnapshot } from '../store/keeper-store.ts'
import { type FolderResultsQuery, findResultsInFolder } from '../store/results-in-folder.ts'
import type { ScanRequest, ScanSummary } from '../store/snapshot-request.ts'
import { Snapshots } from '../store/snapshots.ts'

const GIT_ANSWER_REUSED_MS = 250

type GitAnswer = Awaited<ReturnType<typeof readGitView>>

export function buildSnapshotOperations({ store, folders, checkpoints, downloads }: FilesParts) {
  const snapshots = new Snapshots(store)
  const mentions = new MentionCache()
  let surveyed: { folder: string; git: GitAnswer; untilMs: number } | undefined
  /** A survey is followed at once by its scan, which then need not ask git again. */
  const takeGitAnswer = (folder: string): GitAnswer | undefined => {
    const last = surveyed
    surveyed = undefined
    return last?.folder === folder && performance.now() < last.untilMs ? last.git : undefined
  }
  return {
    async survey({ request, named }: { request: SurveyRequest; named: readonly string[] }) {
      const { folder } = request
      const git = await readGitView(folder)
      const results = new EarlierResults(store.placed.of(folder), [])
      const dataDir = dirname(store.root)
      const found = new FolderSurvey(request, { git: git.view, results, mentions, dataDir, named }).run()
      surveyed = { folder, git, untilMs: performance.now() + GIT_ANSWER_REUSED_MS }
      return found
    },
    /** Gives a task its snapshot, which is stored until `forget`. */
    async scan(request: ScanRequest): Promise<ScanSummary> {
      if (!request.isDryRun) {
        await downloads.finishInterrupted(request.folder)
        await downloads.placeDeferred(request.folder)
      }
      const sync = store.begin()
      const summary = await snapshots.assign(request, takeGitAnswer(request.folder))
      folders.forget(request.task)
      // The sync always begins now: without its snapshot, a result would replace no file of the user.
      const synced = sync()
      // After a failure the content has no seal, and the next scan stores it again.
      if (request.syncsLater) synced.catch(() => undefined)
      else await synced
      return summary
    },
    receiveSnapshot: receiveSnapshot.bind(null, store),
    addDependencies: ({ task, ranges }: { task: string; ranges: TaskRanges }) =>
      folders.addDependencies(task, ranges),
    findResultsInFolder: (query: FolderResultsQuery) => findResultsInFolder(store.log, query),
    listEdits: snapshots.listEdits.bind(snapshots),
    compareInputs: compareInputs.bind(null, store),
    copyInputs: copyStoredInputs.bind(null, store),
    /** The request of a task, or of its array. */
    readSubmission({ task }: { task: string }) {
      const found = store.submissions.find(task)
      return found ? { task: found.task, request: found.request } : null
    },
    forget({ task, only }: { task: string; only?: 'snapshot' | 'checkpoints' | undefined }) {
      if (only === 'snapshot') return store.end(task)
      if (only === undefined) store.sent.forget(task)
      folders.forget(task)
      checkpoints.forget(task)
    },
  }
}
