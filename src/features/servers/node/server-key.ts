/** Gives each server the key under which its worker keeps its data (ADR 0122, 0132). */

import { createHash, randomUUID } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { z } from 'zod'
import { CodedError, describeFileError, SERVER_KEY_PATTERN, serverKeyOf } from '../../../base/index.ts'
import type { RunRequest, TaskView } from '../../../node/control/index.ts'
import { replaceFileSync } from '../../../os/index.ts'

/** The tag and digest of an image, which an update changes. */
const IMAGE_VERSION = /(:[^/@]*)?(@.*)?$/
/** An older name gets its usual key again. */
const NAMES_MAX = 4096
/** Each stands for its ancestors too, so only other branches need more than the last. */
const COMMITS_MAX = 16

const nameSchema = z.object({
  on: z.string(),
  folder: z.string().optional(),
  name: z.string(),
  key: z.string().regex(SERVER_KEY_PATTERN),
  commits: z.array(z.string()),
})
type ServerName = z.infer<typeof nameSchema>

interface ServerKeysInit {
  /** The file with the key of each name. It outlasts the tasks in the journal. */
  readonly path: string
  readonly self: { readonly peerId: string; readonly nodeId: string }
  /** The servers that were typed on this machine. */
  readonly listTasks: () => readonly TaskView[]
  /** Returns the name of a machine as the mesh spells it. */
  readonly existing: (typed: string) => string
}

export class ServerKeys {
  private readonly init: ServerKeysInit
  private names: readonly ServerName[] | undefined

  constructor(init: ServerKeysInit) {
    this.init = init
  }

  /** Records the key with which each name has run last. It is not the usual one after `retry --name`. */
  recordNames(): readonly ServerName[] {
    const { path, listTasks, existing } = this.init
    const before = this.names ?? readNames(path)
    const endOf = ({ endedUnixMs }: TaskView): number => endedUnixMs ?? Number.MAX_SAFE_INTEGER
    const tasks = listTasks().toSorted(
      (one, other) => endOf(one) - endOf(other) || one.createdUnixMs - other.createdUnixMs,
    )
    const commits = new Map<string, string[]>()
    let names = before
    for (const { node, queuedFor = node, folder, name, server: key } of tasks) {
      if (queuedFor === undefined || name === undefined || key === undefined) continue
      const ran = commits.get(key) ?? listCommits(key, before, tasks)
      const now = { on: existing(queuedFor), folder: folder?.path, name, key, commits: ran }
      commits.set(key, ran)
      names = [...names.filter((one) => !isSameName(one, now) && (one.on !== now.on || one.key !== key)), now]
    }
    names = names.slice(-NAMES_MAX)
    if (JSON.stringify(names) !== JSON.stringify(before)) replaceFileSync(path, JSON.stringify(names), 0o600)
    this.names = names
    return names
  }

  /**
   * Adds the key to the request of a server. A retry has it already. Only the keeper of the unfinished task with that key can replace it.
   * @throws CodedError `task.server_runs` if the user has named another keeper.
   */
  assign(request: RunRequest): RunRequest {
    const { self, listTasks, existing } = this.init
    const { demand, keeper, retryOf } = request
    const key = serverKeyOf(demand?.resources) ?? this.choose(request)
    const resources = { ...demand?.resources, server: key }
    const folderSeen = {
      ...request.folderSeen,
      serverCommits: listCommits(key, this.recordNames(), listTasks()),
    }
    const keyed = { ...request, demand: { ...demand, resources }, ...(request.folder && { folderSeen }) }
    const running = listTasks().findLast((one) => isUnfinished(one, key))
    if (running === undefined) return keyed
    const named = keeper && (keeper === 'here' ? self.nodeId : existing(keeper))
    if (named && retryOf === undefined && named !== (running.submitter ?? self.nodeId))
      throw new CodedError('task.server_runs', { taskId: running.taskId })
    return { ...keyed, keeper: running.submitter ?? 'here' }
  }

  /** The usual key stands for the machine, the folder or else the image, and the name or else the command, so it needs no record. */
  private choose({ demand, name, argv, env, folder, on: typed = '' }: RunRequest): string {
    const { self, listTasks, existing } = this.init
    const [on, source] = [
      existing(typed),
      folder?.path ?? demand?.resources?.image?.replace(IMAGE_VERSION, ''),
    ]
    let key = hash([self.peerId, on, source, name ?? [argv, env, folder?.inside]])
    // Without a name, the same command again is a second server.
    if (name === undefined)
      return listTasks().some((one) => isUnfinished(one, key)) ? hash([randomUUID()]) : key
    const names = this.recordNames()
    // A renamed server has taken its key with it.
    while (names.some((one) => one.on === on && one.key === key)) key = hash([key])
    return names.find((one) => isSameName(one, { on, folder: folder?.path, name }))?.key ?? key
  }
}

function readNames(path: string): ServerName[] {
  if (!existsSync(path)) return []
  try {
    return z.array(nameSchema).parse(JSON.parse(readFileSync(path, 'utf8')))
  } catch (cause) {
    const isDamaged = cause instanceof SyntaxError || cause instanceof z.ZodError
    const reason = isDamaged ? 'the file is damaged' : describeFileError(cause)
    throw new CodedError('task.server_names_unreadable', { path, reason }, { cause })
  }
}

/** The commits with which a server has run, oldest first. An edit in a task that never started is still new to it. */
function listCommits(key: string, names: readonly ServerName[], tasks: readonly TaskView[]): string[] {
  const hasRun = ({ state, reason, restarts, ranMs }: TaskView): boolean =>
    state === 'running' || reason === 'restart_pause' || (restarts ?? ranMs) !== undefined
  const all = [
    ...names.flatMap((one) => (one.key === key ? one.commits : [])),
    ...tasks.flatMap((one) => (one.server === key && hasRun(one) && one.folder?.git?.commit) || []),
  ]
  return [...new Set(all.toReversed())].slice(0, COMMITS_MAX).reverse()
}

const isUnfinished = ({ server, endedUnixMs }: TaskView, key: string): boolean =>
  server === key && endedUnixMs === undefined

const isSameName = (one: ServerName, other: Pick<ServerName, 'on' | 'folder' | 'name'>): boolean =>
  one.on === other.on && one.folder === other.folder && one.name === other.name

const hash = (parts: readonly unknown[]): string =>
  createHash('sha256').update(JSON.stringify(parts)).digest('hex').slice(0, 32)
