/** `--env`, `--env-file` and `--secret`. All values are treated as secrets, except those of `--env NAME=VALUE`. */

import { isAbsolute, relative } from 'node:path'
import {
  CodedError,
  describeFileError,
  formatLocale,
  formatNoticeLines,
  formatSize,
  includesTask,
  invalidInput,
  LIMITS,
  LOCALE_VARIABLE,
  looksLikeCredential,
  notice,
  rangesOfTask,
  type TaskId,
} from '../base/index.ts'
import type { RetryChanges, RunRequest, TaskView } from '../node/control/index.ts'
import type { Cli } from './command.ts'
import { parseEnvFile } from './env-file.ts'
import { absolutePath, type CliIo } from './io.ts'
import { printable } from './render/text.ts'

interface Layer {
  /** The variables of `--env`. `null` means that the value is read from the CLI's own environment. */
  readonly env?: Readonly<Record<string, string | null>> | undefined
  readonly envFile?: readonly string[] | undefined
  readonly secret?: readonly string[] | undefined
}

export interface EnvAndSecretOptions extends Layer {
  /** The project file's variables, which the command line overrides. */
  readonly projectVariables?: Layer
  /** Ordinary variables of the shell. Every other source overrides them. */
  readonly exported?: Readonly<Record<string, string>> | undefined
  /** Tokens of the shell, and logins with their settings. The credentials among them are secrets. Every other source overrides them. */
  readonly logins?: Readonly<Record<string, string>> | undefined
}

type Variables = Pick<RunRequest, 'env' | 'secrets' | 'secretValues' | 'exportedValues'>

/** The source of a secret that a retry finds in the shell, or else in the files of a login. */
const LOGIN = 'login'

/** A variable with a `source` is a secret. If `value` is missing, the node reads it from its secret store. */
interface Variable {
  readonly value?: string
  readonly source?: string
}

/** The variables given as `--env NAME=VALUE`. */
export const pickNonSecretVariables = ({ env = {} }: Layer): Record<string, string> =>
  Object.fromEntries(Object.entries(env).flatMap(([name, value]) => (value === null ? [] : [[name, value]])))

/** @throws CodedError `secret.not_in_shell`, `secret.env_file_*`, `input.not_text`, `limit.exceeded` */
export async function resolveTaskVariables(io: CliIo, options: EnvAndSecretOptions): Promise<Variables> {
  const named = await collect(io, [options.projectVariables ?? {}, options])
  const { logins = {}, exported = {} } = options
  const { tokens = [], ordinary = [] } = Object.groupBy(
    Object.entries({ ...logins, ...exported }).filter(([name]) => !named.has(name)),
    ([name, value]) =>
      !Object.hasOwn(exported, name) && looksLikeCredential(name, value) ? 'tokens' : 'ordinary',
  )
  const all: [string, Variable][] = [
    ...tokens.map(([name, value]): [string, Variable] => [name, { value, source: LOGIN }]),
    ...named,
  ]
  const sent = await limitExported(io, ordinary)
  const secret = all.filter(([, { source }]) => source !== undefined)
  const field = (of: typeof all, key: keyof Variable): Record<string, string> =>
    Object.fromEntries(of.flatMap(([name, { [key]: text }]) => (text === undefined ? [] : [[name, text]])))
  const plain = all.filter(([, { source }]) => source === undefined)
  return {
    env: field(plain, 'value'),
    ...(secret.length > 0 && { secrets: field(secret, 'source'), secretValues: field(secret, 'value') }),
    ...(sent.length > 0 && { exportedValues: Object.fromEntries(sent) }),
  }
}

/** Leaves out what cannot be sent, and names it. The user has not asked for these variables, so they must not fail the task. */
async function limitExported(io: CliIo, all: readonly [string, string][]): Promise<[string, string][]> {
  const sizeOf = (variable: [string, string]): number => Buffer.byteLength(JSON.stringify(variable))
  let bytes = 0
  const {
    sent = [],
    large,
    binary,
  } = Object.groupBy(
    all.toSorted((one, other) => sizeOf(one) - sizeOf(other)),
    (variable) => {
      // Node.js has replaced the bytes that are not UTF-8.
      if (variable[1].includes('\uFFFD')) return 'binary'
      bytes += sizeOf(variable)
      return bytes > LIMITS.exportedVariablesBytesMax ? 'large' : 'sent'
    },
  )
  const tooLarge = `exported variables can have ${formatSize(LIMITS.exportedVariablesBytesMax)} together; \`--env NAME="$NAME"\` passes a larger one`
  for (const [left, cause] of [
    [large, tooLarge],
    [binary, 'only values in UTF-8 can be sent'],
  ] as const) {
    const names = left?.map(([name]) => name).join(', ')
    if (names) await io.stderr.write(formatNoticeLines(notice('task.variables_left_out', { names, cause })))
  }
  return sent
}

const USUAL_UMASK = 0o022

/** The files that a command makes in an uploaded folder get the permissions that they would get here. */
const umaskVariableOf = ({ umask = USUAL_UMASK }: CliIo): Record<string, string> =>
  umask === USUAL_UMASK ? {} : { POPULI_UMASK: umask.toString(8).padStart(3, '0') }

/** Programs fall back to C if this machine lacks one of the locales, and `locale` then complains. */
function readLocale(env: CliIo['env']): string {
  const locale = formatLocale(env)
  if (!/=(?!(C|C\.UTF-8|POSIX)( |$))/.test(locale)) return locale
  const { spawnSync } = process.getBuiltinModule('node:child_process')
  const { stderr } = spawnSync('/usr/bin/locale', {
    env,
    encoding: 'utf8',
    timeout: LIMITS.localeProgramMsMax,
  })
  return stderr ? formatLocale({}) : locale
}

/** Adds variables and secrets to the request. Env files are not uploaded, unless `--with` names them, because the copies would outlive the task. */
export async function addTaskVariables<Request extends Pick<RunRequest, 'folder' | 'env'>>(
  io: CliIo,
  options: EnvAndSecretOptions,
  request: Request,
): Promise<Request & Variables> {
  // The request also has the assignments before the program.
  const variables = await resolveTaskVariables(io, { ...options, env: { ...options.env, ...request.env } })
  const { folder } = request
  const files = [options.projectVariables, options].flatMap((layer) => layer?.envFile ?? [])
  if (folder === undefined) return { ...request, ...variables }
  const inside = files
    .map((file) => relative(folder.path, absolutePath(io, file)))
    .filter((path) => !path.startsWith('../') && !folder.also.includes(path))
  const keep = [...new Set([...(folder.keep ?? []), ...inside])]
  const locale = options.exported && { [LOCALE_VARIABLE]: readLocale({ ...io.env, ...variables.env }) }
  const env = { ...umaskVariableOf(io), ...locale, ...variables.env }
  return { ...request, ...variables, env, ...(inside.length > 0 && { folder: { ...folder, keep } }) }
}

/**
 * The secret values for `populi retry`: from the command line, or else from the task's original sources.
 * @throws as `resolveTaskVariables`, and CodedError `input.invalid`
 */
export async function collectRetrySecrets(
  cli: Cli,
  taskId: TaskId,
  options: EnvAndSecretOptions,
  sources?: RunRequest['secrets'],
  {
    changes,
    secretValues = {},
  }: { readonly changes?: RetryChanges | undefined; readonly secretValues?: RunRequest['secretValues'] } = {},
): Promise<Pick<RunRequest, 'secretValues'>> {
  const values = new Map(
    changes ? Object.entries(secretValues) : await typedSecrets(cli, taskId, options, sources),
  )
  // Use only the local task record. A record from another machine must not decide which variables and files are read here.
  const isIt = (one: TaskView): boolean => includesTask(rangesOfTask(one), taskId)
  const secrets = sources ?? (await cli.client.tasks()).find(isIt)?.secrets ?? {}
  const open = Object.entries(secrets).filter(
    ([name]) => !values.has(name) && !Object.hasOwn({ ...changes?.env, ...changes?.secrets }, name),
  )
  for (const [source, named] of Map.groupBy(open, ([, from]) => from)) {
    const inFile = isAbsolute(source) ? await readEnvFile(cli.io, source) : undefined
    const logins =
      source === LOGIN ? await cli.features.find((one) => one.readLogins)?.readLogins?.(cli.io) : undefined
    for (const [name] of named) {
      const isFromShell = source === 'shell' || source === LOGIN
      const value = logins?.[name] ?? (isFromShell ? fromShell(cli.io, name) : inFile?.get(name))
      if (value !== undefined) values.set(name, value)
    }
  }
  return values.size === 0 ? {} : { secretValues: Object.fromEntries(values) }
}

async function typedSecrets(
  cli: Cli,
  taskId: TaskId,
  options: EnvAndSecretOptions,
  sources: RunRequest['secrets'],
): Promise<[string, string][]> {
  if ((options.env ?? options.envFile) === undefined) return []
  const secrets = sources ?? (await cli.client.task(taskId)).secrets ?? {}
  const stray = Object.keys(options.env ?? {}).find((name) => !Object.hasOwn(secrets, name))
  if (stray !== undefined)
    throw invalidInput(
      '--env',
      mayBeValue(stray) ? '…' : stray,
      `a secret of the task, which has ${Object.keys(secrets).join(', ') || 'none'}`,
    )
  const { secretValues = {} } = await resolveTaskVariables(cli.io, options)
  return Object.entries(secretValues).filter(([name]) => Object.hasOwn(secrets, name))
}

/** Later layers override earlier ones. Within a layer, the precedence is `--env`, then `--secret`, then files. */
async function collect(io: CliIo, layers: readonly Layer[]): Promise<ReadonlyMap<string, Variable>> {
  const all = new Map<string, Variable>()
  for (const { envFile = [], secret = [], env = {} } of layers) {
    for (const path of envFile.map((file) => absolutePath(io, file))) {
      // Do not record a pipe as the secret's source: a retry cannot read it again, and would hang on `/dev/stdin`.
      const source = /^\/(dev\/(stdin$|fd\/)|proc\/)/.test(path) ? '' : path
      const values = await readEnvFile(io, path)
      // Warn about an empty env file: it is what a failed password manager command leaves behind.
      if (values.size === 0) await warn(io, `${path} has no variables`)
      for (const [name, value] of values) all.set(name, { value, source })
    }
    for (const name of secret) all.set(name, { source: 'store' })
    for (const [name, value] of Object.entries(env))
      all.set(name, value === null ? { value: fromShell(io, name), source: 'shell' } : { value })
  }
  return all
}

const warn = (io: CliIo, cause: string): Promise<void> =>
  io.stderr.write(formatNoticeLines(notice('task.env_file', { cause: printable(cause) })))

/** Whether a supposed variable name may be a secret value, as after `--env $TOKEN`. Most tokens contain lowercase letters. */
const mayBeValue = (name: string): boolean => /[a-z]/.test(name)

function fromShell({ env }: CliIo, name: string): string {
  const value = Object.hasOwn(env, name) ? env[name] : undefined
  if (value !== undefined) return value
  throw mayBeValue(name)
    ? new CodedError('secret.no_variable')
    : new CodedError('secret.not_in_shell', { name })
}

async function readEnvFile(io: CliIo, path: string): Promise<ReadonlyMap<string, string>> {
  // Loaded lazily, because most commands have no env file.
  const { readTextFile } = await import('../node/text-files/index.ts')
  try {
    const warnings = new Set<string>()
    const values = parseEnvFile(path, readTextFile(path, LIMITS.envFileBytesMax), {
      shell: io.env,
      warn: (text) => warnings.add(text),
    })
    for (const text of warnings) await warn(io, text)
    return values
  } catch (cause) {
    if (cause instanceof CodedError) throw cause
    throw new CodedError('secret.env_file_unreadable', { path, reason: describeFileError(cause) }, { cause })
  }
}
