/** Finds out what a command has missed on this worker, and what it has left outside its copy (ADR 0144). */

import { existsSync } from 'node:fs'
import { basename, join } from 'node:path'
import { isAtOrBelow, LIMITS, NAMED_MAX, PROJECT_TOOLS } from '../../../../base/index.ts'
import { executionIdOf, type Host } from '../../../../node/index.ts'
import {
  type Command,
  type ResultSummary,
  uploadedFolderOf,
  type WorkerTask,
} from '../../../../task/index.ts'
import { translateMissedPaths } from '../../core/missed-paths.ts'
import { locateInCopy, locateInHome } from '../../core/outside-layout.ts'
import { hasData } from './outside-files.ts'
import { findCommandHome, readPlainOutsidePaths } from './outside-views.ts'
import { PathWatch } from './path-watch.ts'
import { listNamedCaches, listReusedCaches } from './reused-caches.ts'
import { readScripts } from './scripts.ts'
import type { View } from './views.ts'
import { prepareWriteSearch } from './written-paths.ts'

type PathLeftOnWorker = NonNullable<ResultSummary['stays']>[number]

export interface Findings {
  readonly missed?: string[]
  /** Searches for what the command has written on this machine, unless its user sits there. */
  readonly findLeft?: () => Promise<PathLeftOnWorker[]>
}

const mark = (because: string, paths: readonly string[]): PathLeftOnWorker[] =>
  paths
    .slice(0, because === 'elsewhere' ? LIMITS.placedNamesMax / 2 : NAMED_MAX)
    .map((path) => ({ path, because }))

export class Inspection {
  private readonly host: Host
  private readonly record: WorkerTask
  private readonly copy: string
  private readonly view: View | undefined
  private readonly isConfined: boolean
  private readonly watch: PathWatch | undefined

  constructor(host: Host, record: WorkerTask, copy: string, view: View | undefined) {
    this.host = host
    this.record = record
    this.copy = copy
    this.view = view
    this.isConfined = host.node.isGuest(record.submitter) || record.resources?.image !== undefined
    // A container lacks the module, and a guest could swap its log for a link.
    const isWatched = !this.isConfined && record.work && uploadedFolderOf(record.work)?.watch
    this.watch = isWatched ? new PathWatch(copy, executionIdOf(record)) : undefined
  }

  /** Lets Python log its paths. */
  begin(command: Command): Command {
    const { host, copy, watch } = this
    if (watch === undefined) return command
    const ofMachine = host.config.commandsEnv['PYTHONPATH'] ?? process.env['PYTHONPATH']
    const [{ home, paths }, workerHome] = [readPlainOutsidePaths(this.record), findCommandHome(host)]
    const sent = paths.flatMap((path) => [
      path,
      locateInCopy(copy, path),
      locateInHome(path, { home, workerHome }) ?? path,
    ])
    const placeholders = this.listPlaceholders().map(({ target }) => target)
    return watch.start(command, ofMachine, { sent, placeholders })
  }

  private listPlaceholders(): { path: string; target: string }[] {
    const { mounts = [], placeholders = [] } = this.view?.outside ?? {}
    return mounts.filter(({ path }) => placeholders.some((one) => one.path === path))
  }

  /** @param command with the words that it has run with. @param beganUnixMs by the clock of files, which lags behind that of the node. */
  async end(command: Command, beganUnixMs: number): Promise<Findings> {
    const { host, record, copy } = this
    const { files, argv } = command
    if (files === undefined) return {}
    const { mount: { root = copy, others = [] } = {}, outside } = this.view ?? {}
    const shown = [
      ...[root, ...others].map((target) => ({ source: copy, target })),
      ...[outside?.mounts ?? [], outside?.links ?? []]
        .flat()
        .map(({ path, target }) => ({ source: locateInCopy(copy, path), target })),
    ]
    const locate = (path: string): string => {
      const one = shown.find(({ target }) => isAtOrBelow(path, target))
      return one ? one.source + path.slice(one.target.length) : path
    }
    const log = this.watch?.read(locate)
    // Any other program may have taken an empty output for its data, and only Python tells whether it has.
    const tested = PROJECT_TOOLS.pythonPrograms.test(basename(argv[0] ?? '')) ? log?.placeholders : undefined
    const empty = this.listPlaceholders().filter(
      ({ path, target }) => !hasData(locateInCopy(copy, path)) && tested?.includes(target) !== false,
    )
    const scripts = await readScripts(command, copy)
    const { missing = [], read = [], written = [] } = log ?? {}
    const caches = files.watch ? listNamedCaches(command, copy, scripts) : []
    const reused = listReusedCaches(copy, [...[...read, ...written].map(locate), ...caches], beganUnixMs)
    const inCopy = [
      ...mark('placeholder', [...new Map(empty.map(({ path, target }) => [path, target])).values()]),
      ...mark('reused', reused),
    ]
    if (this.isConfined) return { findLeft: async () => inCopy }
    const places = { copy, home: findCommandHome(host), dataDir: host.dataDir }
    const isHere = (files.owner ?? record.submitter) === host.identity.peerId
    missing.push(...caches.filter((path) => !existsSync(path)))
    const missed = translateMissedPaths(
      isHere ? { missing, read: [], written: [] } : { missing, read, written },
      {
        ...places,
        roots: [root, ...others],
        outside: readPlainOutsidePaths(record),
      },
    )
    if (isHere) return { missed, findLeft: async () => inCopy }
    const findWritten = prepareWriteSearch(command, {
      ...places,
      scripts,
      cwd: join(root, files.inside ?? ''),
      // On a shared disk, downloads change the user's own folder meanwhile.
      excluded: [
        ...shown.map(({ target }) => target),
        ...Object.values(host.config.paths),
        files.origin ?? copy,
      ],
      beganUnixMs,
      logged: written,
    })
    return { missed, findLeft: async () => [...mark('elsewhere', await findWritten()), ...inCopy] }
  }

  remove(): void {
    this.watch?.remove()
  }
}
