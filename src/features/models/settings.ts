/** The settings `models.*`. */

import { isIP } from 'node:net'
import { LIMITS, MiB } from '../../base/index.ts'
import {
  byteSizeKind,
  defineSetting,
  describeAcceptedValues,
  durationMsKind,
  isLoopback,
  listKind,
  mapValueKind,
  onOffKind,
  parseNameValueLines,
  Refused,
  type SettingValues,
  splitHostPort,
  textKind,
  type ValueKind,
  wordKind,
} from '../../base/values/index.ts'
import {
  type OnDemandModelConfig,
  parseOnDemandModelConfig,
  type RawModelStartTable,
  startTableKind,
} from './start-table.ts'

/** `8000`, `localhost:8000` and `http://127.0.0.1:8000/v1` all become `127.0.0.1:8000`. */
const addressKind = wordKind('an address with a port', (text) => {
  const bare = text.replace(/^http:\/\//i, '').replace(/(\/v1)?\/?$/, '')
  const { host: typed, port } = splitHostPort(/^\d+$/.test(bare) ? `:${bare}` : bare)
  const host = typed === '' || typed.toLowerCase() === 'localhost' ? '127.0.0.1' : typed
  if (port === undefined || Number(port) > 65_535 || isIP(host) === 0) return new Refused()
  return `${host.includes(':') ? `[${host}]` : host}:${Number(port)}`
})

const serverKind = mapValueKind(addressKind, (given) => {
  // Servers that listen on all interfaces print 0.0.0.0 as their address.
  const address = given.replace(/^0\.0\.0\.0:/, '127.0.0.1:')
  return isLoopback(splitHostPort(address).host)
    ? address
    : new Refused(`${address} is not on loopback; a server of another machine is shared by the node there`)
})

/** A wildcard host is allowed only for the custom schemes of apps and extensions, whose host is random. `https://*` would admit every website. */
const originKind = wordKind('an origin', (text) =>
  /^(?!https?:\/\/\*)[a-z][a-z\d+.-]*:\/\/([^/*\s]+(:\*)?|\*)\/?$/i.test(text)
    ? text.toLowerCase().replace(/\/$/, '')
    : new Refused(),
)

const listOf = (item: ValueKind<string>, what: string): ValueKind<readonly string[]> =>
  mapValueKind(
    listKind(item, { accepts: `up to ${LIMITS.modelServersMax} ${what}`, max: LIMITS.modelServersMax }),
    (items) => [...new Set(items)],
  )

/** A table whose keys are names of models, or a text with a line `NAME=value` for each. */
function byModel<Value>(kind: ValueKind<Value>, accepts: string): ValueKind<Readonly<Record<string, Value>>> {
  return {
    accepts,
    // Confidential, because a server's command line can contain an API key.
    isConfidential: true,
    read: (given) => {
      if (typeof given !== 'string' && (typeof given !== 'object' || Array.isArray(given)))
        return new Refused()
      const entries = typeof given === 'string' ? parseNameValueLines(given) : Object.entries(given ?? {})
      if (entries.length > LIMITS.modelsMax) return new Refused(`it has more than ${LIMITS.modelsMax} names`)
      const values = new Map<string, Value>()
      for (const [name, written] of entries) {
        if (name === '' || name.length > LIMITS.modelNameCharsMax)
          return new Refused('a name is empty or too long')
        const value = kind.read(written)
        if (value instanceof Refused) {
          const advice = value.why === undefined ? '; write a name with a dot in quotes' : ''
          return new Refused(`${name} needs ${describeAcceptedValues(kind, value)}${advice}`)
        }
        values.set(name, value)
      }
      return Object.fromEntries(values)
    },
  }
}

export const MODELS_SETTINGS = {
  modelsEnabled: defineSetting({
    key: 'models.enabled',
    env: ['POPULI_MODELS'],
    flag: 'models',
    kind: onOffKind,
    default: false,
    doc: 'Whether this machine runs the model proxy, through which programs reach the [models](../guides/models.md) of the mesh. `populi models on` and `populi models off` write this setting.',
  }),
  modelsShare: defineSetting({
    key: 'models.share',
    env: ['POPULI_MODELS_SHARE'],
    flag: 'models-share',
    kind: onOffKind,
    default: false,
    doc: 'Whether other machines may use the model servers of this one. `populi models share on` and `populi models share off` write this setting.',
  }),
  modelsListen: defineSetting<readonly string[]>({
    key: 'models.listen',
    env: ['POPULI_MODELS_LISTEN'],
    flag: 'models-listen',
    kind: listOf(addressKind, 'ports or addresses, such as 9849 or 127.0.0.1:9849'),
    default: ['127.0.0.1:9849'],
    doc: 'Where the model proxy listens. An address beyond loopback needs a token in the variable `POPULI_MODELS_TOKEN`, or in the file that `POPULI_MODELS_TOKEN_FILE` names.',
  }),
  modelsServers: defineSetting<readonly string[] | undefined>({
    key: 'models.servers',
    env: ['POPULI_MODELS_SERVERS'],
    flag: 'models-servers',
    kind: listOf(serverKind, 'ports or addresses on loopback, such as 8000 or http://127.0.0.1:8000'),
    default: undefined,
    defaultText:
      'the usual ports of ollama (11434), llama-server (8080, 9931), vLLM (8000) and LM Studio (1234)',
    doc: 'The model servers of this machine. If this is set, the node asks no other port.',
  }),
  modelsOrigins: defineSetting<readonly string[]>({
    key: 'models.origins',
    env: ['POPULI_MODELS_ORIGINS'],
    flag: 'models-origins',
    kind: listOf(
      originKind,
      'origins without a path, such as app://obsidian.md, http://localhost:* or vscode-webview://*',
    ),
    default: [],
    defaultText: 'none',
    doc: 'Web pages, browser extensions and apps built on a browser that may use the model proxy.',
  }),
  modelsAliases: defineSetting<Readonly<Record<string, readonly string[]>>>({
    key: 'models.aliases',
    env: ['POPULI_MODELS_ALIASES'],
    flag: 'models-aliases',
    isTable: true,
    kind: byModel(
      listOf(textKind('a name', LIMITS.modelNameCharsMax), 'names of models'),
      'a table such as `chat = ["qwen3:14b", "qwen3:4b"]`, or a text with a line `NAME=model,model` for each',
    ),
    default: {},
    defaultText: 'none',
    doc: 'Further names for models at the model proxy of this machine. The first model of a list that can answer gets the request. In the file this is a table `[models.aliases]`.',
  }),
  modelsStart: defineSetting<Readonly<Record<string, RawModelStartTable>>>({
    key: 'models.start',
    env: ['POPULI_MODELS_START'],
    flag: 'models-start',
    isTable: true,
    kind: byModel(
      startTableKind,
      'a table `[models.start.NAME]` for each model, or a text with a line `NAME=JSON` for each',
    ),
    default: {},
    defaultText: 'none',
    doc: 'Model servers that this node [starts when their model is asked for](../guides/started-models.md), and stops when they are idle.',
  }),
  modelsMemoryMib: defineSetting<number | undefined>({
    key: 'models.memory',
    env: ['POPULI_MODELS_MEMORY'],
    flag: 'models-memory',
    kind: byteSizeKind({ unitBytes: MiB }),
    default: undefined,
    defaultText: 'three quarters of `commands.memory`',
    doc: 'Memory that servers of `[models.start]` may take together if they have no NVIDIA or AMD GPU. Above it, they [replace each other](../guides/started-models.md#servers-that-replace-each-other).',
  }),
  modelsKeyFiles: defineSetting<Readonly<Record<string, string>>>({
    key: 'models.keyFiles',
    env: ['POPULI_MODELS_KEY_FILES'],
    flag: 'models-key-files',
    isTable: true,
    kind: byModel(
      textKind('the path of a file', LIMITS.modelNameCharsMax),
      'a table such as `8080 = "~/.config/llama/key"`, or a text with a line `PORT=path` for each',
    ),
    default: {},
    defaultText: 'none',
    doc: 'Files with the API keys of the model servers of this machine, by port, address or name in `[models.start]`. A key never leaves the machine.',
  }),
  modelsWaitMs: defineSetting({
    key: 'models.waitMs',
    env: ['POPULI_MODELS_WAIT_MS'],
    flag: 'models-wait-ms',
    kind: durationMsKind(0, 24 * 3_600_000),
    default: 60_000,
    doc: 'How long a request waits when no server can take it now but one may soon. The time in which a model loads does not count.',
  }),
} as const

type Values = SettingValues<typeof MODELS_SETTINGS>

export interface ModelsConfig {
  readonly enabled: boolean
  readonly share: boolean
  readonly listen: readonly string[]
  /** The addresses of the local model servers. `undefined` probes the default ports. */
  readonly servers: readonly string[] | undefined
  readonly origins: readonly string[]
  readonly aliases: Values['modelsAliases']
  readonly start: readonly OnDemandModelConfig[]
  readonly memoryMib: number | undefined
  /** The API key file of each server, keyed by its address or by its name in `[models.start]`. */
  readonly keyFiles: Readonly<Record<string, string>>
  readonly waitMs: number
}

function serverIdOf(name: string): string {
  const address = serverKind.read(name)
  return address instanceof Refused ? name : address
}

export const modelsConfig = (values: Values): ModelsConfig => ({
  enabled: values.modelsEnabled,
  share: values.modelsShare,
  listen: values.modelsListen,
  servers: values.modelsServers,
  origins: values.modelsOrigins,
  aliases: values.modelsAliases,
  start: Object.entries(values.modelsStart).map(([name, table]) => parseOnDemandModelConfig(name, table)),
  memoryMib: values.modelsMemoryMib,
  keyFiles: Object.fromEntries(
    Object.entries(values.modelsKeyFiles).map(([name, path]) => [serverIdOf(name), path]),
  ),
  waitMs: values.modelsWaitMs,
})
