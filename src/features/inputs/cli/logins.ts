/** Finds the logins and settings that libraries keep in the home folder, as their own sources do, and turns them into variables. */

import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { type IIniObjectSection, parse } from 'js-ini'
import { ACCELERATE_VARIABLES, LIMITS, SECOND_MS, tryOrUndefined } from '../../../base/index.ts'
import { onOffKind } from '../../../base/values/index.ts'
import type { CliIo } from '../../../cli/index.ts'
import { readForeignText } from '../../../node/text-files/index.ts'
import { LOGIN_PACKAGES } from '../core/plan.ts'

type Shell = Pick<CliIo, 'env' | 'cwd'>
type Variables = Record<string, string>

export interface Login {
  readonly name: string
  /** The names under which the packages that use it are imported or installed. */
  readonly packages: readonly string[]
  /** Empty if the files turn out to have nothing for it, like a `.netrc` of other hosts. */
  read(): Variables
}

const WANDB_SETTINGS = ['mode', 'entity', 'project', 'base_url']
/** The hosts of the public service. Newer versions of wandb try the first one, and then the second. */
const WANDB_HOSTS = ['api.forge.coreweave.com', 'api.wandb.ai']
/** These have no flags that all versions of `accelerate launch` know. */
const ACCELERATE_SECTIONS = [
  'deepspeed_config',
  'fsdp_config',
  'megatron_lm_config',
  'fp8_config',
  'parallelism_config',
]

/** Opens no file. */
export function findLogins(shell: Shell): Login[] {
  const { env } = shell
  const { hub, token, stored } = locateHubFiles(shell)
  const accelerate = join(hub, 'accelerate/default_config.yaml')
  const netrc = (env['NETRC'] ? [env['NETRC']] : ['~/.netrc', '~/_netrc']).map((path) => locate(shell, path))
  const root = locate(shell, env['WANDB_DIR'] || '.')
  const settings = [
    locate(shell, join(env['WANDB_CONFIG_DIR'] || '~/.config/wandb', 'settings')),
    join(root, existsSync(join(root, '.wandb')) ? '.wandb' : 'wandb', 'settings'),
  ]
  const ifFound = (files: readonly string[], login: Login): Login[] => (files.some(existsSync) ? [login] : [])
  return [
    ...ifFound([env['HF_PROFILE'] ? stored : token], {
      name: 'Hugging Face login',
      packages: LOGIN_PACKAGES.hub,
      read: () => withoutEmpty({ HF_TOKEN: readHubLogin(shell).token }),
    }),
    ...ifFound(netrc, {
      name: 'W&B login',
      packages: LOGIN_PACKAGES.wandb,
      read: () => readWandbKey(shell, netrc.find(existsSync) ?? '', settings),
    }),
    ...ifFound(settings, {
      name: 'W&B settings',
      packages: LOGIN_PACKAGES.wandb,
      read: () => readWandbSettings(shell, settings),
    }),
    ...ifFound([accelerate], {
      name: 'accelerate settings',
      packages: LOGIN_PACKAGES.accelerate,
      read: () => readAccelerateConfig(accelerate),
    }),
  ]
}

/** Expands variables and `~`, which the shell leaves in a quoted value. */
const locate = ({ env, cwd }: Shell, path: string): string =>
  resolve(
    cwd,
    path
      .replace(/^~(?=\/|$)/, () => env['HOME'] ?? homedir())
      .replace(/\$(?:(\w+)|\{(\w+)\})/g, (all, bare, braced) => env[bare ?? braced] ?? all),
  )

const readText = (path: string): string =>
  tryOrUndefined(() => readForeignText(path, LIMITS.envFileBytesMax)) ?? ''

const withoutEmpty = (all: Readonly<Record<string, string | undefined>>): Variables =>
  Object.fromEntries(Object.entries(all).flatMap(([name, value]) => (value ? [[name, value]] : [])))

/** The sections of a file for Python's `configparser`, which takes both delimiters, and keys in any case. */
function readIniSections(path: string): ReadonlyMap<string, Variables> {
  const text = readText(path)
  const keyMergeStrategy = (section: IIniObjectSection, key: string, value: string): void => {
    // For a section named `constructor`, js-ini passes `Object` itself, and a cloned project must not change that.
    if (Object.getPrototypeOf(section) === null) section[key.toLowerCase()] = value
  }
  const sections = new Map<string, Variables>()
  for (const delimiter of [':', '=']) {
    // The errors of js-ini quote their line, which may have a token.
    const options = { delimiter, keyMergeStrategy, nothrow: true, protoSymbol: true, autoTyping: false }
    for (const [name, fields] of Object.entries(parse(text, options)))
      sections.set(name, { ...sections.get(name), ...(fields as Variables) })
  }
  return sections
}

function locateHubFiles(shell: Shell): { hub: string; token: string; stored: string } {
  const { env } = shell
  const hub = locate(shell, env['HF_HOME'] || join(env['XDG_CACHE_HOME'] || '~/.cache', 'huggingface'))
  const token = locate(shell, env['HF_TOKEN_PATH'] || join(hub, 'token'))
  return { hub, token, stored: join(dirname(token), 'stored_tokens') }
}

export interface HubLogin {
  readonly token: string | undefined
  /** Only for a browser login in the files. huggingface_hub renews no token of the shell, so that one ends as it does here. */
  readonly expiry?: { readonly atUnixMs: number; readonly isRenewable: boolean }
}

/** The refresh token stays here. The Hub may replace it at each use, so a worker that used it could log out this machine. */
export function readHubLogin(shell: Shell): HubLogin {
  const { HF_PROFILE: profile, HF_TOKEN, HUGGING_FACE_HUB_TOKEN } = shell.env
  const clean = (text: string | undefined): string | undefined => text?.replace(/[\r\n]/g, '').trim()
  const ofShell = clean(HF_TOKEN || HUGGING_FACE_HUB_TOKEN)
  if (ofShell && !profile) return { token: ofShell }
  const files = locateHubFiles(shell)
  const sections = readIniSections(files.stored)
  const token = profile ? sections.get(`oauth-${profile}`)?.['hf_token'] : clean(readText(files.token))
  const fields = token ? sections.values().find((one) => one['hf_token'] === token) : undefined
  const atUnixMs = Number(fields?.['expires_at'] || Number.NaN) * SECOND_MS
  if (!Number.isSafeInteger(atUnixMs)) return { token }
  return { token, expiry: { atUnixMs, isRenewable: fields?.['refresh_token'] !== undefined } }
}

/** @param files a later one overrides an earlier one, and the shell overrides all. `wandb offline` writes that of the project. */
function readWandbSettings({ env }: Shell, files: readonly string[]): Variables {
  const all: Variables = Object.assign({}, ...files.map((path) => readIniSections(path).get('default')))
  const toVariable = (key: string, name = `WANDB_${key.toUpperCase()}`) => [
    name,
    all[key] && (env[name] || all[key]),
  ]
  return withoutEmpty(Object.fromEntries(WANDB_SETTINGS.map((key) => toVariable(key))))
}

/** The server goes with its key, which would otherwise be sent to another one. */
function readWandbKey(shell: Shell, netrc: string, settings: readonly string[]): Variables {
  const [own, used] = [settings.slice(0, 1), settings].map(
    (files) => shell.env['WANDB_BASE_URL'] || readWandbSettings(shell, files)['WANDB_BASE_URL'],
  )
  // A cloned project must not choose which password of `.netrc` is read.
  if (used !== own) return {}
  const host = own && URL.parse(own)?.host
  const hosts = own === undefined || host === WANDB_HOSTS[0] ? WANDB_HOSTS : [host ?? '']
  const passwords = readNetrcPasswords(netrc)
  const key = shell.env['WANDB_API_KEY'] || hosts.map((one) => passwords.get(one)).find(Boolean)
  return key ? withoutEmpty({ WANDB_API_KEY: key, WANDB_BASE_URL: own }) : {}
}

/** The passwords by host. That of the entry `default` is for no particular service, and is left out. */
function readNetrcPasswords(path: string): ReadonlyMap<string, string> {
  const text = readText(path).replace(/^\s*#.*|^\s*macdef\s.*(\r?\n.+)*/gm, '')
  const words = Array.from(text.matchAll(/"([^"]*)"|\S+/g), ([word, quoted]) => quoted ?? word).values()
  const passwords = new Map<string, string>()
  let host: string | undefined
  for (const word of words) {
    if (word === 'default') host = undefined
    if (!['machine', 'login', 'user', 'account', 'password'].includes(word)) continue
    const { value = '' } = words.next()
    if (word === 'machine') host = value
    if (word === 'password' && host) passwords.set(host, value)
  }
  return passwords
}

/** The settings that change a training, as flags. The numbers of processes and GPUs are left to the worker. */
function readAccelerateConfig(path: string): Variables {
  const text = readText(path)
  const readValue = (key: string): string | undefined =>
    new RegExp(`^[ \\t]*"?${key}"?:[ \\t]*["']?([\\w-]+)`, 'm').exec(text)?.[1]?.toLowerCase()
  const flags = [
    ...['mixed_precision', 'dynamo_backend', 'dynamo_mode'].flatMap((key) => {
      const value = readValue(key)
      return value === undefined || ['no', 'null', 'default'].includes(value) ? [] : `--${key}=${value}`
    }),
    ...['dynamo_use_fullgraph', 'dynamo_use_dynamic', 'dynamo_use_regional_compilation'].flatMap((key) =>
      onOffKind.read(readValue(key)) === true ? `--${key}` : [],
    ),
  ]
  const unsent = ACCELERATE_SECTIONS.filter((key) =>
    new RegExp(`^\\s*"?${key}"?:\\s*\\{?\\s*\\n\\s+["\\w]`, 'm').test(text),
  )
  return withoutEmpty({
    [ACCELERATE_VARIABLES.flags]: flags.join(' '),
    [ACCELERATE_VARIABLES.unsent]: unsent.join(', '),
  })
}
