/**
 * Adds what `populi.project.toml` says to the options of `run` and `submit`. Options that were typed win, and variables, `--with` and `--keep`
 * add to the file.
 */
import { existsSync } from 'node:fs'
import type { Command } from 'commander'
import { shownText } from '../../base/values/index.ts'
import type { Cli } from '../command.ts'
import type { WorkOptions } from '../work-options.ts'
import { findProject } from './find-project.ts'
import { ProjectReader, type Setup } from './read-project.ts'

/** These say how one call is answered, and not how a project is run. */
const NOT_IN_FILE = ['json', 'data-dir', 'profile', 'dry-run', 'no-project']

/** Options on the command line add to these of the file. */
const ADDED_TO = ['env', 'envFile', 'secret', 'with', 'keep']

/**
 * @param command whose options were typed.
 * @throws CodedError `project.*`
 */
export async function withProject<Options extends WorkOptions>(
  cli: Cli,
  command: Command,
  options: Options & { readonly project?: boolean },
): Promise<Options> {
  const found = options.project === false ? undefined : findProject(cli.io)
  if (found === undefined) return options
  const { path, root } = found
  if (found.isForeign) {
    await cli.say(`populi: ${path} is not used, because it or its folder belongs to another account\n`)
    return options
  }
  // `submit` has fewer options than `run`, and a file for both is valid.
  const run = command.parent?.commands.find((one) => one.name() === 'run') ?? command
  const known = run.options.map((option) => [option.name(), option] as const)
  const reader = new ProjectReader(path, root, new Map(known.filter(([name]) => !NOT_IN_FILE.includes(name))))
  const { options: inFile, shown, setup } = await reader.read()

  const typed = Object.fromEntries(
    Object.entries(options).filter(([name]) => command.getOptionValueSource(name) === 'cli'),
  ) as Partial<WorkOptions>
  const merged = merge(typed, inFile)
  const isUsed = (name: string): boolean => !(name in typed) || ADDED_TO.includes(name)
  const sets = [...shown].flatMap(([name, text]) =>
    isUsed(name) && name !== 'files' && text !== '' ? text : [],
  )
  cli.project = effectText(path, sets, merged.files === true, setup)
  // A command of the project may be the one that makes them.
  const { with: also = [] }: Partial<WorkOptions> = inFile
  const unmade = also.filter((one) => !/[*?[]/.test(one) && !existsSync(one))
  return { ...options, ...merged, projectFolder: { path: root, setup, unmade } }
}

/** Such as `/home/ada/net/populi.project.toml takes its folder along and sets gpus = 2`; `undefined` when the file changes nothing. */
function effectText(
  path: string,
  options: readonly string[],
  isAlong: boolean,
  setup: Setup | undefined,
): string | undefined {
  const prepares = isAlong && setup !== undefined ? [`setup = ${shownText(JSON.stringify(setup.run))}`] : []
  const sets = [...options, ...prepares].join(', ')
  const does = [isAlong ? 'takes its folder along' : '', sets === '' ? '' : `sets ${sets}`].filter(Boolean)
  return does.length === 0 ? undefined : `${path} ${does.join(' and ')}`
}

/** `--cwd` names a folder of the other machine, and `--files` the copy of this one. If both are given, the typed one counts. */
function merge(typed: Partial<WorkOptions>, inFile: Partial<WorkOptions>): Partial<WorkOptions> {
  const { files, with: also, keep = [], delete: deletes, cwd, env, envFile, secret, ...rest } = inFile
  const common = { ...rest, ...typed, projectVariables: { env, envFile, secret } }
  const isAsked = typed.files === true || typed.with !== undefined || typed.keep !== undefined
  const isInFile = files ?? (cwd === undefined || also !== undefined)
  const isAlong = isAsked || (isInFile && typed.cwd === undefined)
  const place = cwd === undefined || isAsked ? {} : { cwd }
  if (!isAlong) return { ...place, ...common }
  const paths = { with: [...(also ?? []), ...(typed.with ?? [])], keep: [...keep, ...(typed.keep ?? [])] }
  return { ...place, ...(deletes !== undefined && { delete: deletes }), ...common, files: true, ...paths }
}
