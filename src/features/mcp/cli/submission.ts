/** Turns the arguments of `run` and `submit` into a task, with the options and the project file of the command line. */

import { existsSync, realpathSync, statSync } from 'node:fs'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { Command } from 'commander'
import type { z } from 'zod'
import {
  CodedError,
  invalidInput,
  LIMITS,
  notice,
  readOutsidePaths,
  type TaskId,
} from '../../../base/index.ts'
import {
  addTaskFlags,
  applyProjectOptions,
  buildRunRequest,
  type Cli,
  completeRequest,
  resolveHomeFolder,
  type TaskFlags,
} from '../../../cli/index.ts'
import { formatUploadSummary } from '../../../cli/render/index.ts'
import type { RunRequest } from '../../../node/control/index.ts'
import { optionName, type TaskOption } from '../../../node/task-options/index.ts'
import {
  lenientBooleanSchema,
  lenientNumberSchema,
  lenientShellCommandSchema,
  lenientStringListSchema,
  lenientStringSchema,
} from '../core/arguments.ts'
import { buildAgentSessionName, isInside, resolveAllowedMachine } from '../core/rights.ts'
import { type AgentCall, createCapturingCli, formatForAgent } from './agent-call.ts'

export const TASK_TOOL_ARGUMENTS = {
  command: lenientShellCommandSchema
    .optional()
    .describe(
      'a command line for /bin/sh; it gets no standard input, and without `files` it starts in the home folder of its machine; required, except to start an `image` with its own command',
    ),
  files: lenientBooleanSchema
    .optional()
    .describe(
      'upload the folder without what git ignores, run the command in the copy, and download the files that it creates or changes; default: true only with a populi.project.toml',
    ),
  folder: lenientStringSchema
    .optional()
    .describe('the folder for `files`, inside the project; default: the project'),
}
type Work = z.output<z.ZodObject<typeof TASK_TOOL_ARGUMENTS>> & { readonly timeout?: string }

/** The additional arguments of `run` and `submit`, derived from the task options. */
export const buildToolArguments = (table: readonly TaskOption[]): z.ZodRawShape =>
  Object.fromEntries(
    table.flatMap((option) => {
      const { tool } = option
      const name = optionName(option).replaceAll('-', '_')
      return tool
        ? [
            [
              name,
              { text: lenientStringSchema, texts: lenientStringListSchema, number: lenientNumberSchema }[
                tool.type
              ]
                .optional()
                .describe(tool.help),
            ],
          ]
        : []
    }),
  )

/** Submits a task for an agent. @returns its id, and notices and warnings for the agent. @throws CodedError */
export async function submitAgentTask(
  call: AgentCall,
  work: Work,
): Promise<{ id: TaskId; notes: readonly string[] }> {
  const notes: string[] = []
  const request = await requestFor(call, work, notes)
  const { maxGpus: max } = call.rights
  const sessionGpus = max === undefined ? undefined : { prefix: buildAgentSessionName(''), max }
  if (call.signal.aborted) throw new CodedError('operation.cancelled', { what: 'the call' })
  const task = await call.cli.client.submit({ ...request, sessionGpus })
  const { sent } = task.folder ?? {}
  if (sent !== undefined)
    notes.push(formatUploadSummary(sent, request.folder?.inside), ...(sent.warnings ?? []))
  return { id: task.taskId, notes: notes.map((notice) => formatForAgent(call.cli, notice)) }
}

async function requestFor(call: AgentCall, work: Work, notes: string[]): Promise<RunRequest> {
  const { rights, agent } = call
  const cli = createCapturingCli(call.cli, startFolder(call, work.folder), undefined, notes)
  const isInSeconds = /^\d+$/.test(work.timeout ?? '')
  const options = await optionsOf(cli, isInSeconds ? { ...work, timeout: `${work.timeout}s` } : work)
  if (cli.project !== undefined) notes.push(cli.project)
  const env = variablesOf(options, notes)
  const { command = '' } = work
  if (command === '' && options.image === undefined)
    throw invalidInput('command', '', 'a string, unless `image` is given')
  const built = buildRunRequest(cli, { ...options, env }, command === '' ? [] : ['sh', '-c', command])
  // An agent gets only the outside paths that its user has agreed to.
  const agreed = options.found?.outside.paths ?? []
  const outside = readOutsidePaths(built.demand?.resources).paths.find((path) => !agreed.includes(path))
  if (outside !== undefined)
    throw invalidInput('--with', outside, `a file or folder in ${built.folder?.path}`)
  const request = await completeRequest(cli, options, built)
  if (request.machines !== undefined)
    throw new CodedError('agent.not_allowed', { what: 'run one task on several machines' })
  const { folder, fallback, name = programOf(command) } = request
  return {
    ...request,
    name,
    on: resolveAllowedMachine(rights, request.on),
    // A local fallback is dropped, because it would bypass the list of allowed machines.
    fallback: rights.on !== undefined && fallback === 'local' ? undefined : fallback,
    demand: { ...request.demand, session: buildAgentSessionName(agent) },
    folder: folder && restrictUpload(call, folder, options.projectVariables?.envFile ?? []),
    keeper: 'here',
  }
}

/** Parses the values with the option parser of `populi run`, so that the tool and the CLI accept the same input. */
async function optionsOf(cli: Cli, { command: _, files, folder, ...named }: Work): Promise<TaskFlags> {
  const command = addTaskFlags(cli, new Command().exitOverride(), 'mcp')
  const words = Object.entries(named).flatMap(([name, value]) =>
    [value ?? []].flat().map((one) => `--${name.replaceAll('_', '-')}=${one}`),
  )
  command.parseOptions((files ?? folder !== undefined) ? [...words, '--files'] : words)
  const options = await applyProjectOptions(cli, command, 'mcp', command.opts<TaskFlags>())
  if (files !== false) return options
  if (options.files && options.projectFolder?.setup)
    await cli.notices.print(notice('task.setup_skipped', { path: 'the project', cause: '`files` is false' }))
  const { with: _with, keep: _keep, checkpoint: _checkpoint, ...rest } = options
  return { ...rest, files: false, delete: false, followEdits: false, sharedFolder: false }
}

/** Builds the task's environment. The project file's secrets are omitted with a note instead of an error, since most commands need none. */
function variablesOf(
  { env = {}, projectVariables = {} }: TaskFlags,
  notes: string[],
): Record<string, string> {
  if (Object.values(env).includes(null))
    throw new CodedError('agent.not_allowed', {
      what: 'take a variable from the environment of its user, so each entry of `env` needs the form NAME=VALUE',
    })
  const { env: inFile, secret = [], envFile = [] } = projectVariables
  const all = Object.entries({ ...inFile, ...env })
  const withheld = [...secret, ...all.flatMap(([name, value]) => (value === null ? name : [])), ...envFile]
  if (withheld.length > 0)
    notes.push(`an agent gets no secrets, so the task runs without ${withheld.join(', ')}`)
  return Object.fromEntries(all.flatMap(([name, value]) => (value === null ? [] : [[name, value]])))
}

/** Extracts the program name as the default task name, instead of `sh`. Other machines see it, so variables and arguments are left out. */
function programOf(command: string): string | undefined {
  const [, program] = /^([\w./-]+)([\s;&|]|$)/.exec(command) ?? []
  return basename(program ?? '').slice(0, LIMITS.taskNameCharsMax) || undefined
}

function startFolder(call: AgentCall, folder: string | undefined): string {
  if (folder === undefined) return call.rights.root
  const path = resolveAllowedPath(call, resolve(call.rights.root, folder))
  if (existsSync(path) && statSync(path).isDirectory()) return path
  throw invalidInput('folder', folder, `a folder in ${call.rights.root}`)
}

/**
 * Restricts the upload to the agent's folder. `--with` follows symlinks that it names, but not those that a pattern matches. Env files
 * are never uploaded, even if `--with` names them.
 */
function restrictUpload(
  call: AgentCall,
  folder: NonNullable<RunRequest['folder']>,
  envFiles: readonly string[],
): RunRequest['folder'] {
  const { path, also, alsoIfThere = [], checkpoint = [], keep = [] } = folder
  const namedPaths = [also, alsoIfThere, checkpoint].flat()
  resolveAllowedPath(call, path)
  for (const named of namedPaths) {
    // These paths become lines of an ignore file, where a backslash or control character could select a different path.
    if (/[\\\p{Cc}]/u.test(named)) throw invalidInput('with', named, 'a path without escapes')
    resolveAllowedPath(call, join(path, named))
  }
  if (envFiles.length === 0) return folder
  const real = envFiles.map(realPath)
  // Each symlink that `--with` follows can expose an env file under another path.
  const ways = [
    '',
    ...namedPaths.flatMap((named) => named.split('/').map((_, at, all) => all.slice(0, at + 1).join('/'))),
  ]
  const aliases = ways.flatMap((way) => {
    const root = realPath(join(path, way))
    return real.flatMap((file) => (isInside(root, file) ? join(way, relative(root, file)) : []))
  })
  const secret = [...envFiles.map((file) => relative(path, file)), ...aliases]
  const isOpen = (one: string): boolean => !real.includes(realPath(join(path, one)))
  const asked = { also: also.filter(isOpen), alsoIfThere: alsoIfThere.filter(isOpen) }
  return { ...folder, ...asked, keep: [...new Set([...keep, ...secret])] }
}

/** Checks that a path is inside the agent's folder. @returns its real path. @throws CodedError `agent.no_folder`, `agent.outside_folder` */
export function resolveAllowedPath({ cli, rights: { root } }: AgentCall, path: string): string {
  // Refuse a root that contains the home folder. Many MCP clients start their servers there, which would expose `.ssh`.
  if (isInside(root, resolveHomeFolder(cli.io))) throw new CodedError('agent.no_folder', { root })
  const real = realPath(path)
  if (!isInside(root, real)) throw new CodedError('agent.outside_folder', { root, path: real })
  return real
}

const realPath = (path: string): string =>
  existsSync(path) ? realpathSync(path) : join(realPath(dirname(path)), basename(path))
