/** Reads `mesh.toml` (docs/guides/mesh-file.md). The result depends neither on the machine that reads the file nor on its folder. */

import { dirname } from 'node:path'
import { Command } from 'commander'
import { type CodedError, LIMITS } from '../../../../base/index.ts'
import {
  onOffKind,
  pathNameKind,
  pathVariableName,
  Refused,
  textKind,
} from '../../../../base/values/index.ts'
import { absolutePath, type Cli, isCwdInNamedPath } from '../../../../cli/index.ts'
import { SCHEDULE_NAME_KIND, type ScheduleInput } from '../../spec.ts'
import { CRON_PATTERN_KIND, TIME_ZONE_KIND } from '../../timetable.ts'
import { findScheduleAbsolutePath } from '../absolute-paths.ts'
import { addScheduleOptions, buildScheduleFromOptions, type ScheduleOptions } from '../schedule-options.ts'
import { MeshFileSection } from './section.ts'

export interface DeclaredSchedule {
  readonly name: string
  readonly settings: ScheduleInput
  /** If `undefined`, a manually paused schedule stays paused. */
  readonly paused: boolean | undefined
  readonly section: MeshFileSection
}

export interface MeshFile {
  readonly folder: string
  readonly schedules: readonly DeclaredSchedule[]
  /** The error to throw if `--prune` is given. Set if the file has no `schedules` table, for example because a failed script left it empty. */
  readonly pruneRefusal: CodedError | undefined
  /** The `[dev.paths]` table: each name with its path as written, not yet resolved. */
  readonly devPaths: ReadonlyMap<string, string>
}

const HEADER = '[schedules.NAME]'

/** @throws CodedError `apply.*`, `input.not_text`, `limit.exceeded` */
export function readMeshFile(cli: Pick<Cli, 'io' | 'taskOptions'>, file = 'mesh.toml'): MeshFile {
  const path = absolutePath(cli.io, file)
  const top = MeshFileSection.ofFile(path)
  if ('paths' in top.table)
    throw top.flaw(
      '[paths] belongs in the populi.toml of each machine; `populi dev` uses [dev.paths]',
      'paths',
    )
  const zone = top.allow(['zone', 'schedules', 'dev']).optional('zone', TIME_ZONE_KIND)
  const all = top.inner('schedules', HEADER)
  const seen = new Set<string>()
  const schedules = Object.keys(all.table).map((key): DeclaredSchedule => {
    const name = SCHEDULE_NAME_KIND.read(key)
    if (name instanceof Refused)
      throw all.flaw(`invalid name "${key}": expected ${SCHEDULE_NAME_KIND.accepts}`, key)
    if (seen.has(name.toLowerCase())) throw all.flaw(`there is another schedule named ${name}`, key)
    if (seen.add(name.toLowerCase()).size > LIMITS.schedulesMax)
      throw all.flaw(`a mesh can have at most ${LIMITS.schedulesMax} schedules`, key)
    const section = all.inner(key, HEADER)
    return {
      name,
      settings: settingsIn(cli, section, zone),
      paused: section.optional('paused', onOffKind),
      section,
    }
  })
  const pruneRefusal =
    'schedules' in top.table
      ? undefined
      : top.flaw(
          'the file has no schedules, so --prune would remove all; if you want that, write the line [schedules]',
        )
  return { folder: dirname(path), schedules, pruneRefusal, devPaths: devPathsIn(top) }
}

function settingsIn(
  cli: Pick<Cli, 'io' | 'taskOptions'>,
  section: MeshFileSection,
  zoneOfFile: string | undefined,
): ScheduleInput {
  const flags = addScheduleOptions(cli, new Command()).options
  const { table, values } = section.allow(['command', ...flags.map((flag) => flag.name()), 'paused'])
  const cron = section.required('cron', CRON_PATTERN_KIND)
  const zone = section.optional('zone', TIME_ZONE_KIND) ?? zoneOfFile
  if (zone === undefined)
    throw section.flaw(
      'zone is missing: expected a line such as zone = "Europe/Berlin", here or at the top of the file',
    )
  const given = flags.flatMap((option) => {
    const key = option.name()
    const value = key in table && values.value(option, key, table[key])
    // A boolean key set to false is the same as an omitted option.
    return value === false ? [] : [[option.attributeName(), value]]
  })
  const options: ScheduleOptions = { ...Object.fromEntries(given), cron, zone }
  const { cwd, path = [] } = options
  if (cwd !== undefined && !cwd.startsWith('/') && !isCwdInNamedPath(options))
    throw section.flaw(
      `invalid cwd "${cwd}": expected @NAME or @NAME/folder, beside a line path = "NAME"`,
      'cwd',
    )
  const settings = buildScheduleFromOptions(cli, options, commandIn(section, path))
  // Absolute paths are refused even with `on`, because `populi dev` ignores `on`.
  const found = options.absolutePaths === true ? undefined : findScheduleAbsolutePath(settings)
  if (found === undefined) return settings
  throw section.flaw(
    `${found.what} is an absolute path, which other machines may not have: write @NAME and path = "NAME", or allow it with absolute-paths = true`,
    ...found.keys,
  )
}

function commandIn(section: MeshFileSection, paths: readonly string[]): readonly string[] {
  const { command = [] } = section.table
  const words = section.values.texts('command', command)
  for (const word of [command].flat()) section.values.checkPoint('command', word)
  const [first = ''] = words
  if (first.trim() === '')
    throw section.flaw(
      'command is missing: expected a line for the shell, or a list such as ["program", "argument"]',
      'command',
    )
  return Array.isArray(command) ? words : ['sh', '-c', expandNamedPathsForShell(first, paths)]
}

function devPathsIn(top: MeshFileSection): MeshFile['devPaths'] {
  const section = top.inner('dev', '[dev.paths]').allow(['paths']).inner('paths', '[dev.paths]')
  return new Map(
    Object.keys(section.table).map((key) => {
      const name = pathNameKind.read(key)
      if (name instanceof Refused)
        throw section.flaw(`invalid name "${key}": expected ${pathNameKind.accepts}`, key)
      return [name, section.required(key, textKind('a path from the folder of this file, such as "samples"'))]
    }),
  )
}

/** Matches a word that begins with `@NAME`. Also matches comments, quoted text and escaped characters, so that they are skipped. */
const SHELL_PART =
  /(?<=^|\s)#.*|'[^']*'|"(?:[^"\\]|\\[\s\S])*"|\\.|(?<=^|[\s=<>(|;&])@([\w-]+)(?=$|[\s/:<>)|;&])/g

/** Replaces `@NAME` with a shell variable, so that spaces and quotes in the path stay literal. Like `~`, a quoted name is not expanded. */
export const expandNamedPathsForShell = (line: string, names: readonly string[]): string =>
  line.replace(SHELL_PART, (whole, name: string | undefined) =>
    name !== undefined && names.includes(name) ? `"$${pathVariableName(name)}"` : whole,
  )
