/** Computes the folder of a request from `--files` and the related options. */
import { existsSync, realpathSync } from 'node:fs'
import { dirname, join, relative, resolve, sep } from 'node:path'
import {
  CodedError,
  invalidInput,
  type OutsidePaths,
  PROJECT_TOOLS,
  tryOrUndefined,
  withOutsidePaths,
} from '../base/index.ts'
import type { RunRequest } from '../node/control/index.ts'
import { absolutePath, type CliIo } from './io.ts'
import { resolveHomeFolder } from './project/find-project.ts'
import type { ProjectSetup } from './project/read-project.ts'

export interface FolderOptions {
  readonly files?: boolean
  readonly with?: readonly string[]
  readonly keep?: readonly string[]
  readonly dataset?: readonly string[]
  readonly delete?: boolean
  readonly checkpoint?: string
  readonly followEdits?: boolean
  readonly sharedFolder?: boolean
  readonly cwd?: string
  readonly restart?: string
  /** What the plan of inputs adds. The paths and the names of data sets are relative to the uploaded folder. */
  readonly found?: {
    readonly paths: readonly string[]
    readonly outside: Omit<OutsidePaths, 'home'>
    readonly datasets: readonly { readonly path: string; readonly name: string }[]
    readonly hasHead: boolean
    readonly watch: NonNullable<RunRequest['folder']>['watch']
    /** The project names its own folder as `~/project`. */
    readonly needsHome: boolean
    readonly isPrivate: boolean
  }
  /** The folder with a `populi.project.toml`, or a repository, which is uploaded instead of the current one. */
  readonly projectFolder?: {
    readonly path: string
    readonly setup: ProjectSetup | undefined
    /** Paths in the project file's `with` that do not exist yet. */
    readonly unmade: readonly string[]
    /** The file's values of `dataset`, which begin at `path`. */
    readonly datasets: readonly string[]
    /** The values of `--with` on the command line. */
    readonly typedWith?: readonly string[] | undefined
  }
}

/** @throws CodedError `input.invalid`, `files.whole_home` */
export function buildFolderRequest(
  io: Pick<CliIo, 'cwd' | 'env'>,
  options: FolderOptions,
  argv: readonly string[] = [],
): Pick<RunRequest, 'folder'> {
  const { files = false, with: also = [], keep = [], delete: deletes = false } = options
  const { checkpoint, cwd, projectFolder, followEdits, sharedFolder } = options
  if (
    !files &&
    !followEdits &&
    !sharedFolder &&
    also.length + keep.length === 0 &&
    checkpoint === undefined
  ) {
    if (deletes) throw invalidInput('--delete', 'no --files', '--files --delete')
    return {}
  }
  if (cwd !== undefined)
    throw invalidInput(
      '--cwd',
      cwd,
      'no value together with --files: the command starts in the copy of the current folder',
    )
  const here = absolutePath(io, '.')
  const isBuild = PROJECT_TOOLS.buildCaches.some((name) => existsSync(join(here, name)))
  const { setup, unmade = [] } = projectFolder ?? {}
  const path = projectFolder?.path ?? findNeededRepository(io, options, argv, isBuild) ?? here
  if (containsHome(io, path)) throw new CodedError('files.whole_home', { path })
  const pattern = keep.find((one) => /[*?]/.test(relative(path, absolutePath(io, one))))
  if (pattern !== undefined)
    throw invalidInput('--keep', pattern, 'a path without `*` and `?`; repeat the option for several')
  const start = relative(path, here)
  const alias = resolve(io.cwd, io.env['PWD'] ?? '', relative(here, path))
  const all = (field: string, paths: readonly string[]): string[] =>
    paths.map((one) => relativeToFolder(io, path, field, one))
  // A command that starts in a configured build folder means that one.
  const isInBuild = start !== '' && isBuild
  const outside = listTypedOutside(io, options, path)
  const isOutside = (one: string): boolean => outside.includes(one)
  const found = options.found?.paths ?? []
  const alsoIfThere = [...found, ...all('--with', unmade), ...(isInBuild && !keep.length ? [start] : [])]
  return {
    folder: {
      path,
      ...(alias !== path && tryOrUndefined(() => realpathSync(alias)) === path && { alias }),
      also: all(
        '--with',
        also.filter((one) => !unmade.includes(one) && !isOutside(one)),
      ),
      ...(alsoIfThere.length > 0 && { alsoIfThere }),
      ...(keep.length > 0 && { keep: all('--keep', keep) }),
      deletes,
      ...(checkpoint !== undefined && { checkpoint: relativeToFolder(io, path, '--checkpoint', checkpoint) }),
      ...(followEdits && { followsEdits: true }),
      ...(options.found?.hasHead && { head: true }),
      ...(options.found && { found, watch: options.found.watch }),
      ...(sharedFolder && { isShared: true }),
      ...(start !== '' && { inside: start }),
      ...(setup !== undefined && { setup }),
    },
  }
}

/** A project file may come with a clone, so only the command line can name a path outside of the folder. */
const listTypedOutside = (io: Pick<CliIo, 'cwd'>, options: FolderOptions, folder: string): string[] =>
  ((options.projectFolder ? options.projectFolder.typedWith : options.with) ?? []).filter((path) =>
    /^\.\.(\/|$)/.test(relative(folder, absolutePath(io, path))),
  )

/** Adds the values of `--with` that lie outside the request's folder, and those of the plan. @throws CodedError `input.invalid` */
export function addOutsidePaths(
  io: Pick<CliIo, 'cwd' | 'env'>,
  options: FolderOptions,
  request: RunRequest,
): RunRequest {
  const { folder, demand } = request
  const paths = (folder ? listTypedOutside(io, options, folder.path) : []).map((one) => absolutePath(io, one))
  const pattern = paths.find((one) => /[*?]/.test(one) && !existsSync(one))
  if (pattern !== undefined)
    throw invalidInput('--with', pattern, 'a path without `*` and `?`, because it lies outside of the folder')
  const { paths: found = [], mounted = [] } = options.found?.outside ?? {}
  if (paths.length + found.length === 0 && !options.found?.needsHome) return request
  const resources = withOutsidePaths(demand?.resources, {
    home: resolveHomeFolder(io),
    paths: [...paths, ...found],
    mounted,
  })
  return { ...request, demand: { ...demand, resources } }
}

const containsHome = (io: Pick<CliIo, 'env'>, path: string): boolean =>
  path === sep || `${resolveHomeFolder(io)}${sep}`.startsWith(`${path}${sep}`)

/** A command in a subfolder gets its whole repository if it reaches there with `..`, or starts in a build folder. */
function findNeededRepository(
  io: Pick<CliIo, 'cwd' | 'env'>,
  { with: also = [], dataset, restart }: FolderOptions,
  argv: readonly string[],
  isBuild: boolean,
): string | undefined {
  // A server's data belongs to its folder, and `..` may mean a data set.
  if (restart === 'always' || dataset?.length) return undefined
  const here = absolutePath(io, '.')
  const above = [...argv, ...also].flatMap((word) => /^(?:[\w.-]+=)?(\.\.(?:\/\S*)?)$/.exec(word)?.[1] ?? [])
  if (above.length === 0 && !isBuild) return undefined
  const root = findRepository(io)
  const isInside = (path: string): boolean => `${resolve(here, path)}${sep}`.startsWith(`${root}${sep}`)
  return isBuild || above.some(isInside) ? root : undefined
}

/** The git repository around the current folder, unless it contains the home folder. */
export function findRepository(io: Pick<CliIo, 'cwd' | 'env'>): string | undefined {
  let root = absolutePath(io, '.')
  while (!containsHome(io, root) && !existsSync(join(root, '.git'))) root = dirname(root)
  return containsHome(io, root) ? undefined : root
}

/** @throws CodedError `input.invalid` */
export function relativeToFolder(
  io: Pick<CliIo, 'cwd'>,
  folder: string,
  field: string,
  path: string,
): string {
  const found = relative(folder, absolutePath(io, path))
  if (found === '' || found === '..' || found.startsWith('../'))
    throw invalidInput(field, path, `a file or folder in ${folder}; \`populi cp\` copies others`)
  return found
}
