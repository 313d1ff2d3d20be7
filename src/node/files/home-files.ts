/** The folders of this node's tasks: what goes along with them, and what comes home after their end. */
import { isAbsolute, join, relative } from 'node:path'
import {
  CodedError,
  commandLine,
  type Logger,
  type PeerId,
  present,
  sizeText,
  toCodedError,
} from '../../base/index.ts'
import type { FilesClient, LookSummary } from '../../files/index.ts'
import {
  attemptLabel,
  type ComeHome,
  type EarlierAttempt,
  type FilesProgress,
  type TaskRecord,
} from '../../task/index.ts'
import type { RunRequest } from '../control/views/task-view.ts'
import type { Homecomings } from '../submitter/submitter-context.ts'
import type { TaskIds } from '../submitter/task-ids.ts'
import type { Scheduler } from '../transport/ports.ts'
import { askForFiles, dropFiles, type FileLinks, isLostLink } from './file-links.ts'
import { resultsIdOf } from './results-id.ts'

/** Ten minutes. */
const RELEASE_TRIES_MAX = 60
const HOME_AGAIN_MS = 30_000
const RELEASE_AGAIN_MS = 10_000

interface HomeFilesInit extends FileLinks {
  readonly client: FilesClient
  readonly logger: Logger
  readonly taskIds: TaskIds
  readonly scheduler: Pick<Scheduler, 'after'>
  readonly rooms: Rooms
}

/** The room for files at other nodes. */
export interface Rooms {
  /** According to the record of the node. */
  told(node: string): number | undefined
  /** The node measures it. */
  ask(node: string): Promise<number>
}

export class HomeFiles implements Homecomings {
  private readonly init: HomeFilesInit

  constructor(init: HomeFilesInit) {
    this.init = init
  }

  /**
   * Looks at the folder that goes along with a new task, and remembers how it is now.
   * @returns the request with the names of the task. `sent` is missing without a folder.
   * @throws CodedError `files.stays_here`, `files.no_room_there`, …
   */
  async look(request: RunRequest): Promise<{ request: RunRequest; sent: LookSummary | undefined }> {
    const { folder } = request
    if (folder === undefined) return { request, sent: undefined }
    const { client, taskIds } = this.init
    const names = { taskId: taskIds.newTaskId(), idempotencyKey: taskIds.newIdempotencyKey() }
    const sent = await client.look({ task: names.taskId, folder: folder.path, also: folder.also })
    try {
      requireStart(request.argv, folder, sent)
      return { request: { ...request, names, folderBytes: await this.sizeFor(request.on, sent.bytes) }, sent }
    } catch (thrown) {
      await client.forget({ task: names.taskId })
      throw thrown
    }
  }

  /** The same for a command that is not run. Nothing is remembered. @throws as `look`. */
  async measure(asked: RunRequest): Promise<RunRequest> {
    const { request } = await this.look(asked)
    if (request.names !== undefined) await this.init.client.forget({ task: request.names.taskId })
    return request
  }

  /**
   * @returns the size by which placement judges the room of nodes. It is missing when the requested node was asked for its room, because its record may
   * still tell an older value.
   */
  private async sizeFor(node: string | undefined, bytes: number): Promise<number | undefined> {
    const { rooms } = this.init
    if (node === undefined || bytes <= (rooms.told(node) ?? bytes)) return bytes
    // A node that does not answer has other reasons against it, and they may pass.
    const room = await rooms.ask(node).catch(() => bytes)
    if (bytes <= room) return undefined
    throw new CodedError('files.no_room_there', { node, room: sizeText(room), needed: sizeText(bytes) })
  }

  async lookAgain({ taskId: task, folder }: TaskRecord): Promise<void> {
    if (folder !== undefined)
      await this.init.client.look({ task, folder: folder.path, also: folder.also ?? [] })
  }

  later(callback: () => void): void {
    this.init.scheduler.after(HOME_AGAIN_MS, callback)
  }

  async bringHome(
    record: TaskRecord,
    report: (progress: FilesProgress) => void,
    of?: EarlierAttempt,
  ): Promise<ComeHome> {
    const { client } = this.init
    const attempt = of ?? present(record.attempt, 'the attempt of a task that has ended')
    const { path: folder, deletes } = present(record.folder, 'the folder of the task')
    const execution = resultsIdOf(record, attempt)
    const task = String(record.taskId)
    const from = await askForFiles(this.init, attempt.peer, { kind: 'held', execution })
    const label = `${attempt.nodeId}-${attemptLabel(attempt)}`
    const request = { task, execution, folder, from, label, deletes: deletes && of === undefined }
    const home = await client.bringHome({ ...request, earlierAttempt: of?.number }, report)
    return { ...home, state: 'home' }
  }

  async drop(record: TaskRecord, of?: EarlierAttempt): Promise<void> {
    const attempt = of ?? present(record.attempt, 'the attempt of a task that has ended')
    await dropFiles(this.init, attempt.peer, { kind: 'held', execution: resultsIdOf(record, attempt) })
  }

  release(record: TaskRecord, of: EarlierAttempt): void {
    this.releaseAt(of.peer, resultsIdOf(record, of))
  }

  forget(record: TaskRecord): void {
    const { client, logger } = this.init
    const { attempt, taskId } = record
    if (attempt !== undefined) this.releaseAt(attempt.peer, resultsIdOf(record, attempt))
    client
      .forget({ task: taskId })
      .catch((thrown: unknown) =>
        logger.warn({ err: toCodedError(thrown) }, 'files of an ended task were not deleted'),
      )
  }

  /** A worker that does not hear this keeps the results for a month. */
  private releaseAt(peer: PeerId, execution: string, triesLeft = RELEASE_TRIES_MAX): void {
    const { logger, scheduler } = this.init
    dropFiles(this.init, peer, { kind: 'held', execution }).catch((thrown: unknown) => {
      const error = toCodedError(thrown)
      if (triesLeft > 1 && isLostLink(error))
        scheduler.after(RELEASE_AGAIN_MS, () => this.releaseAt(peer, execution, triesLeft - 1))
      else logger.info({ err: error, peer }, 'results that are home stay at their worker for a while')
    })
  }
}

/** @throws CodedError `files.of_this_machine`, `files.stays_here` when the command needs something that does not go along. */
function requireStart(
  [program = '']: readonly string[],
  { inside: start = '', setup }: NonNullable<RunRequest['folder']>,
  { leftOut }: LookSummary,
): void {
  // Other programs are found in `PATH` of the worker. The folder in which the command starts must be there in any case.
  const isInFolder = program.includes('/') && !isAbsolute(program)
  const needed = join(start, isInFolder ? program : '')
  const stays = leftOut.find(({ path }) => needed === path || needed.startsWith(`${path}/`))
  // A setup can make a virtual environment there.
  const isMade = setup !== undefined && stays?.because === 'machine'
  if (stays === undefined || isMade) return
  const path = relative(`/${start}`, `/${stays.path}`) || '.'
  if (stays.because === 'machine') throw new CodedError('files.of_this_machine', { path })
  throw new CodedError('files.stays_here', { path, quoted: commandLine([path]) })
}
