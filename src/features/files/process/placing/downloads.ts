/** Downloads the results of commands into the user's folders. */

import { createHash } from 'node:crypto'
import { constants, mkdirSync } from 'node:fs'
import { cp } from 'node:fs/promises'
import { join, relative } from 'node:path'
import { CodedError } from '../../../../base/index.ts'
import { type Entry, isMachineName, type Stamps } from '../../core/index.ts'
import { statIfExists } from '../disk.ts'
import type { KeptTree } from '../kept-trees.ts'
import { isSameVersion } from '../migrations/keeper-copies.ts'
import type { Home, HomeRequest, Request, Result } from '../operations.ts'
import type { Checkpoints } from '../store/checkpoints.ts'
import { isStillResult, NO_STAMPS, type PlacedResults } from '../store/placed-results.ts'
import type { SentFolders } from '../store/sent-folders.ts'
import { pull } from '../transfer/pull.ts'
import { Staging } from '../transfer/staging.ts'
import type { Running } from '../transfer/transfer.ts'
import { fileEntry, walk } from '../walk.ts'
import { placeHome } from './place-home.ts'
import type { SentEntry } from './versions.ts'

type Arrived = Pick<KeptTree, 'entries' | 'deleted' | 'about'>
type Placing = Pick<HomeRequest, 'task' | 'folder' | 'label' | 'node' | 'deletes' | 'isInterim'>

export class Downloads {
  private readonly sent: SentFolders
  private readonly results: PlacedResults
  private readonly checkpoints: Checkpoints

  constructor(sent: SentFolders, results: PlacedResults, checkpoints: Checkpoints) {
    this.sent = sent
    this.results = results
    this.checkpoints = checkpoints
  }

  async bring(request: HomeRequest, running: Running): Promise<Home> {
    const { task, from, earlierAttempt, isInterim } = request
    const staging = stagingIn(
      request.folder,
      [task, isInterim ? 'interim' : earlierAttempt].filter(Boolean).join('-'),
    )
    const came = staging.complete ?? staging.finish(await pull(from, staging, running))
    return this.place(request, staging, came)
  }

  /** Downloads the results that have gathered at a keeper. They replace only versions that the keeper has had. */
  async bringGathered(request: Request<'bringGathered'>, running: Running): Promise<Result<'bringGathered'>> {
    const { folder, from } = request
    const staging = stagingIn(folder, `keeper-${request.node}`)
    const came = staging.complete ?? staging.finish(await pull(from, staging, running))
    const seen = new Map<string, SentEntry>()
    for (const one of came.about?.seen ?? []) {
      if (one.kind !== 'file') {
        seen.set(one.path, one)
        continue
      }
      const { path, size, mtimeMs } = one
      const now = path.split('/').includes('..') ? undefined : statIfExists(join(folder, path))
      if (now?.isFile() !== true) continue
      // No file has the inode 0, so an edited one counts as seen and changed.
      const version = isSameVersion(now, { size, mtimeMs }) ? {} : { size, mtimeMs, ino: 0 }
      seen.set(path, { ...fileEntry(now, path, 0), ...version, isFresh: false })
    }
    const home = this.place({ ...request, deletes: true }, staging, came, seen)
    const hash = createHash('sha256').update(came.manifest).digest('hex')
    return { home, hash, isEmpty: came.entries.length + came.deleted.length === 0 }
  }

  async placeCheckpoints(request: Request<'placeCheckpoints'>): Promise<Home> {
    const { task, folder, below } = request
    const kept = this.checkpoints.completeOf(task)
    const staging = stagingIn(folder, `${task}-checkpoints`)
    mkdirSync(join(staging.folder, below), { recursive: true })
    const options = {
      recursive: true,
      preserveTimestamps: true,
      verbatimSymlinks: true,
      mode: constants.COPYFILE_FICLONE,
    }
    await cp(kept, join(staging.folder, below), options)
    const came = { entries: walk(staging.folder), deleted: [] }
    return this.place({ ...request, deletes: false, isInterim: true }, staging, came)
  }

  /** @param entries the tree that was copied. */
  noteCopied({ task, folder, to }: Request<'noteCopied'>, entries: readonly Entry[]): null {
    const root = relative(folder, to)
    const files = entries.filter(({ kind }) => kind === 'file')
    const paths =
      statIfExists(to)?.isDirectory() === true ? files.map(({ path }) => join(root, path)) : [root]
    this.results.note(folder, new Map(paths.map((path) => [path, NO_STAMPS])), {
      task: -Number(task),
      node: '',
    })
    return null
  }

  private place(
    request: Placing,
    staging: Staging,
    { entries, deleted, about }: Arrived,
    sent = this.sent.seenBy(request.task, about),
  ): Home {
    const { task, folder, node = '', deletes, label, isInterim = false } = request
    const results = this.results.of(folder)
    const own = -Number(task)
    // A file that this task delivered while it ran is an earlier version of its own result.
    for (const [path, result] of results) {
      const now = result.task === own ? statIfExists(join(folder, path)) : undefined
      if (now?.isFile() === true && isStillResult(result, now))
        sent.set(path, { ...fileEntry(now, path, 0), isFresh: false })
    }
    const placed = new Map<string, Stamps>()
    const onPlaced = (entry: Entry): void =>
      void placed.set(entry.path, entry.kind === 'file' && !isInterim ? entry : NO_STAMPS)
    try {
      const home = placeHome({
        ...{ folder, staging: staging.folder, entries, sent, deletes, label, onPlaced },
        // Version 0.2 takes everything in a folder like `.git` for deleted.
        deleted: deleted.filter((path) => about !== undefined || !path.split('/').some(isMachineName)),
        isResult: (path) => results.get(path)?.local.ino === statIfExists(join(folder, path))?.ino,
      })
      staging.remove()
      return home
    } finally {
      this.results.note(folder, placed, { task: (isInterim ? own : Number(task)) || 0, node })
    }
  }
}

/** @throws CodedError `files.folder_gone`, because results in a folder that nobody knows would be as good as lost. */
function stagingIn(folder: string, id: string): Staging {
  if (statIfExists(folder) === undefined) throw new CodedError('files.folder_gone', { folder })
  return new Staging(folder, id)
}
