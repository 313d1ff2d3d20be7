/** The files processes of a submitter and two workers, in this process, with the calls that their nodes make for a task. */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { LIMITS, type Receipt } from '../../../../src/base/index.ts'
import type {
  FilesOpRequest,
  FilesOpResult,
  FileTreeDescriptor,
  FolderScan,
  SyncedCopy,
  TransferSource,
} from '../../../../src/features/files/process/index.ts'
import {
  FilesOperationRunner,
  type OperationName,
} from '../../../../src/features/files/process/operation-runner.ts'
import { helloForNewTree } from '../../../../src/features/files/process/transfer/wire.ts'
import { temporaryFolder } from './support.ts'

export type Worker = 'attic' | 'nas'
type Machine = 'desk' | Worker
export type ScanOptions = Partial<Omit<FolderScan, 'kind'>> & { sameCodeAs?: string | undefined }

const RUNNING = { signal: new AbortController().signal, report: () => undefined }

export interface Begun extends SyncedCopy {
  readonly task: string
  readonly worker: Worker
  readonly partOf: string | undefined
}

export class Household {
  readonly root = temporaryFolder()
  readonly folder = join(this.root, 'project')
  private readonly works = new Map<Machine, FilesOperationRunner>()
  private tasks = 0
  /** The bytes of each reply that went through the nodes. */
  readonly openings: number[] = []
  /** Receivers get a wrong key, so only what goes through the nodes arrives. */
  refusesConnections = false

  constructor() {
    mkdirSync(this.folder)
    for (const name of ['desk', 'attic', 'nas'] as const) this.restart(name)
  }

  restart(name: Machine, folder = join(this.root, name)): void {
    this.works.set(name, new FilesOperationRunner(folder))
  }

  call<Name extends OperationName>(
    at: Machine,
    name: Name,
    request: FilesOpRequest<Name>,
  ): Promise<FilesOpResult<Name>> {
    return this.works.get(at)?.execute(name, request, RUNNING) as Promise<FilesOpResult<Name>>
  }

  async served<Value>(
    at: Machine,
    tree: FileTreeDescriptor,
    use: (from: TransferSource) => Promise<Value>,
    hello = tree.kind === 'held' ? Buffer.from(helloForNewTree()).toString('base64') : undefined,
  ): Promise<Value> {
    const served = await this.call(at, 'serve', tree)
    try {
      const opening = (hello && (await this.call(at, 'answerHello', { id: served.id, hello }))) ?? undefined
      this.openings.push(Buffer.from(opening ?? '', 'base64').length)
      return await use({
        ...served,
        hosts: ['127.0.0.1'],
        opening,
        ...(this.refusesConnections && { key: 'x'.repeat(43) }),
      })
    } finally {
      await this.call(at, 'stopServing', { id: served.id })
    }
  }

  async submit({ sameCodeAs, ...options }: ScanOptions = {}) {
    const task = String(++this.tasks)
    const source = sameCodeAs ? ({ kind: 'repeat', sameCodeAs } as const) : ({ kind: 'scan' } as const)
    const request = { ...source, task, folder: this.folder, also: [], ...options }
    return { task, ...(await this.call('desk', 'scan', request)) }
  }

  async begin(
    worker: Worker,
    { task, partOf, server }: { task: string; partOf?: string; server?: string },
    folderId = 'desk-project',
  ): Promise<Begun> {
    const request = { folderId, name: 'project', execution: task, server, isMember: partOf !== undefined }
    const filled = await this.served(
      'desk',
      { kind: 'sent', task, partOf },
      (from) => this.call(worker, 'fill', { ...request, from }),
      await this.call(worker, 'takeCopy', { folderId, name: 'project', execution: task, server }),
    )
    return { ...filled, task, partOf, worker }
  }

  end({ worker, task }: Begun) {
    return this.call(worker, 'collect', { execution: task, keptMs: LIMITS.resultsKeptMs, hasExited: true })
  }

  /** The worker loses its power, and cleans up after its start. @param running what has begun there since. */
  async reboot(worker: Worker, running: readonly string[] = []): Promise<void> {
    this.restart(worker)
    await this.call(worker, 'cleanUp', { executions: running, folderIds: [], tasks: [], copiesMin: 0 })
  }

  /** @param isReleased whether the worker hears that its results are home. */
  async fetch(
    { worker, task, partOf }: Begun,
    {
      deletes = false,
      isReleased = true,
      keepsSnapshot = false,
      ...more
    }: { isReleased?: boolean; keepsSnapshot?: boolean } & Partial<FilesOpRequest<'downloadResults'>> = {},
  ): Promise<Receipt> {
    const request = {
      task,
      partOf,
      submission: partOf,
      execution: task,
      folder: this.folder,
      label: `${worker}-${task}`,
      node: worker,
      deletes,
      ...more,
    }
    const home = await this.served(worker, { kind: 'held', execution: task }, (from) =>
      this.call('desk', 'downloadResults', { ...request, from }),
    )
    if (isReleased) await this.call(worker, 'acknowledgeResults', { execution: task })
    if (more.bytesMax === undefined && !keepsSnapshot) await this.call('desk', 'forget', { task })
    return home
  }

  /** As `populi files --get` while the command runs. */
  peek({ worker, task }: Begun, more: Partial<FilesOpRequest<'downloadResults'>> = {}): Promise<Receipt> {
    const request = {
      task,
      execution: task,
      folder: this.folder,
      label: `${worker}-${task}`,
      node: worker,
      deletes: false,
    }
    return this.served(worker, { kind: 'made', execution: task }, (from) =>
      this.call('desk', 'downloadResults', { ...request, kind: 'interim', isRunning: true, from, ...more }),
    )
  }

  /** As `populi run --files`. */
  async run(worker: Worker, command: (copy: string) => void, options: ScanOptions = {}) {
    const sent = await this.submit(options)
    const begun = await this.begin(worker, sent)
    command(begun.folder)
    return { sent, begun, held: await this.end(begun), home: await this.fetch(begun) }
  }
}
