/** Profiles are names for data directories, so that one machine can belong to several meshes (docs/guides/mesh-file.md). */

import { lstatSync, readdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { CodedError, invalidInput, tryOrUndefined } from '../base/index.ts'
import { parseValueOrThrow, Refused, wordKind } from '../base/values/index.ts'
import type { CliIo } from './io.ts'
import { defaultDataDirectory, resolveDataDirectory } from './options.ts'

const DEFAULT_PROFILE = 'default'
export const DEV_PROFILE = 'dev'

/** Parses a profile name. Dots are not allowed, because they would make a profile look like an archived data directory. */
const NAME = wordKind('up to 40 letters, digits, hyphens and underscores, such as fleet', (text) =>
  /^[\p{L}\p{N}][\p{L}\p{M}\p{N}_-]{0,39}$/u.test(text) ? text.toLowerCase() : new Refused(),
)

export interface DataDirOptions {
  readonly dataDir?: string | undefined
  readonly profile?: string | undefined
}

interface Profile {
  readonly profile: string
  readonly dataDir: string
}

/** Profiles are stored next to the default data directory, not inside it, because leaving a mesh moves that directory. */
const profilesFolder = (io: CliIo): string => `${defaultDataDirectory(io)}-profiles`

/** The data directory of a project's dev mesh. It is inside `.populi`, which is never uploaded with a task. */
export const devDataDirectory = (project: string): string => join(project, '.populi', DEV_PROFILE)

/** Resolves the data directory and profile. Command-line options override the environment. @throws CodedError `input.invalid`, `profile.no_dev` */
export function resolveDataDirOptions(
  typed: DataDirOptions,
  io: CliIo,
): DataDirOptions & { readonly dataDir: string } {
  const isTyped = Boolean(typed.dataDir) || typed.profile !== undefined
  const set = { dataDir: io.env['POPULI_DATA_DIR'], profile: io.env['POPULI_PROFILE'] || undefined }
  const { dataDir, profile: name } = isTyped ? typed : set
  if (name === undefined) return { dataDir: resolveDataDirectory(dataDir, io) }
  const [field, other] = isTyped ? ['--profile', '--data-dir'] : ['POPULI_PROFILE', 'POPULI_DATA_DIR']
  if (dataDir) throw invalidInput(field, name, `either ${field} or ${other}`)
  const profile = parseValueOrThrow(NAME, field, name)
  const found = folderOf(profile, io)
  if (found === undefined) throw new CodedError('profile.no_dev', { folder: io.cwd })
  return { profile, dataDir: found }
}

/** The profiles whose folders exist. */
export function listProfiles(io: CliIo): readonly Profile[] {
  const named = tryOrUndefined(() => readdirSync(profilesFolder(io)))?.filter(
    (name) => NAME.read(name) === name,
  )
  return [...new Set([DEFAULT_PROFILE, DEV_PROFILE, ...(named ?? []).sort()])].flatMap((profile) => {
    const dataDir = folderOf(profile, io)
    return dataDir !== undefined && tryOrUndefined(() => lstatSync(dataDir)) ? [{ profile, dataDir }] : []
  })
}

function folderOf(profile: string, io: CliIo): string | undefined {
  if (profile === DEFAULT_PROFILE) return defaultDataDirectory(io)
  return profile === DEV_PROFILE
    ? tryOrUndefined(() => findDevDataDir(io.cwd, io))
    : join(profilesFolder(io), profile)
}

/** Searches upwards for a dev data directory that this account owns. Commands must not go to another user's node, such as one in /tmp. */
function findDevDataDir(folder: string, io: CliIo): string | undefined {
  const dataDir = devDataDirectory(folder)
  const found = tryOrUndefined(() => lstatSync(dataDir))
  if (found?.isDirectory() && found.uid === (io.account ?? found.uid)) return dataDir
  return dirname(folder) === folder ? undefined : findDevDataDir(dirname(folder), io)
}

/** Commands that print no profile notice, because they only read. All others are assumed to change state. */
const READ_ONLY_COMMANDS: ReadonlySet<string> = new Set([
  ...['status', 'top', 'doctor', 'nodes', 'leases', 'tasks', 'task', 'explain', 'logs', 'wait', 'events'],
  ...['audit', 'reactions', 'schedules', 'list', 'show', 'orders', 'check', 'profiles', 'depends', 'version'],
])

/**
 * The notice that names the mesh on which a command acts. Users often forget `--profile`, so the default mesh is named too if other
 * profiles exist.
 * @param verb the last word of the command's name.
 */
export function formatProfileNotice(
  verb: string,
  { profile, dataDir }: DataDirOptions,
  io: CliIo,
): string | undefined {
  if (READ_ONLY_COMMANDS.has(verb)) return undefined
  const isOneOfSeveral = (): boolean =>
    dataDir === defaultDataDirectory(io) && listProfiles(io).some((one) => one.profile !== DEFAULT_PROFILE)
  if (profile === undefined && !isOneOfSeveral()) return undefined
  return `populi: using the mesh of the profile ${profile ?? DEFAULT_PROFILE}\n`
}
