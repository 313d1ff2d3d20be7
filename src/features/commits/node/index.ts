/** On the worker: compares the refs of a copy before and after its command. */

import { existsSync } from 'node:fs'
import { readFile, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { bundleNameOf, PROJECT_TOOLS } from '../../../base/index.ts'
import type { FeatureParts, Host, TaskFiles } from '../../../node/index.ts'
import type { OfferRecord, Outcome } from '../../../task/index.ts'
import { listRefs, writeBundle } from './bundle.ts'

type Commits = NonNullable<Outcome['files']>['commits']

export function create(host: Host): FeatureParts {
  const warn = (err: unknown): undefined =>
    void host.logger.warn({ err }, 'the commits of a task could not be read')
  const wrapTaskFiles = (files: TaskFiles): Partial<TaskFiles> => {
    // git obeys the settings in a repository, so it must not run in that of a guest.
    const findRepository = (record: OfferRecord): string | undefined => {
      const { folder = '', git } = files.copyOf?.(record) ?? {}
      const isUploaded = git !== undefined && existsSync(join(folder, '.git', 'HEAD'))
      return isUploaded && !host.hooks.one('guests')?.list().includes(record.submitter) ? folder : undefined
    }
    return {
      bring: async (record, ...rest) => {
        const notices = await files.bring(record, ...rest)
        const copy = findRepository(record)
        if (copy !== undefined) await recordRefs(copy, record).catch(warn)
        return notices
      },
      collect: async (record, ...rest) => {
        const copy = findRepository(record)
        const commits = copy === undefined ? undefined : await bundleNewRefs(copy, record).catch(warn)
        const collected = await files.collect(record, ...rest)
        return collected && commits ? { ...collected, commits } : collected
      },
    }
  }
  return { handlers: {}, wrapTaskFiles }
}

/** The file lies beside the copy, so that it outlasts a restart of the node. */
const refsFileOf = (copy: string, { taskId }: OfferRecord): string =>
  join(dirname(copy), '.populi', `refs-${taskId}`)

/** A later attempt of a server goes on in the same repository, so the first one's refs stay. */
async function recordRefs(copy: string, record: OfferRecord): Promise<void> {
  if (!existsSync(refsFileOf(copy, record))) await writeFile(refsFileOf(copy, record), await listRefs(copy))
}

async function bundleNewRefs(copy: string, record: OfferRecord): Promise<Commits> {
  const toLines = (text: string): string[] => text.split('\n').filter(Boolean)
  const before = new Set(toLines(await readFile(refsFileOf(copy, record), 'utf8')))
  await rm(refsFileOf(copy, record))
  const now = toLines(await listRefs(copy)).filter((line) => !line.includes(PROJECT_TOOLS.scratchRefs))
  const toId = (line: string): string => line.replace(/ .*/, '')
  const known = new Set([...before].map(toId))
  const head = now.find((line) => line.endsWith(' HEAD')) ?? ''
  const refs = now.filter((line) => !before.has(line) && line !== head)
  const hasNewHead = head !== '' && !before.has(head)
  const isDetached = hasNewHead && !known.has(toId(head)) && !refs.some((line) => toId(line) === toId(head))
  if (isDetached) refs.push(`${toId(head)} refs/heads/task-${record.taskId}`)
  if (refs.length === 0) return undefined
  await writeBundle(copy, join(copy, bundleNameOf(record.taskId)), refs, [...known])
  return refs.some((line) => line.includes(' refs/heads/')) && hasNewHead && !isDetached ? 'head' : 'refs'
}
