/** The tables `[models.start.NAME]`: model servers that the node starts on demand. */

import { GPU_KINDS, type GpuKind, LIMITS, MiB, tryOrUndefined } from '../../base/index.ts'
import {
  byteSizeKind,
  describeAcceptedValues,
  durationKind,
  integerKind,
  listKind,
  parseValueOrThrow,
  Refused,
  textKind,
  type ValueKind,
  wordKind,
} from '../../base/values/index.ts'

interface Program {
  readonly command: readonly string[]
  readonly gpus: number | undefined
  readonly gpuKind?: GpuKind
  readonly minVramMib: number | undefined
}

/** A program such as `rpc-server` that runs on other machines, to lend their GPUs to the model server while it runs. */
export interface GpuHelperConfig extends Program {
  readonly machines: number
  /** The machines to choose from. Defaults to the machines of the local network. */
  readonly on: readonly string[] | undefined
}

export interface RemoteFile {
  readonly node: string
  readonly path: string
}

export interface OnDemandModelConfig extends Program {
  readonly name: string
  readonly idleMs: number
  readonly memoryMib?: number | undefined
  readonly fetch?: readonly RemoteFile[] | undefined
  readonly helpers?: GpuHelperConfig | undefined
}

/** A `[models.start.NAME]` table as the user wrote it. */
export type RawModelStartTable = Readonly<Record<string, unknown>>

const PORT_WORD = /\$PORT\b|\$\{PORT\}/g
const RPC_WORD = /\$RPC\b|\$\{RPC\}/g

/** Replaces `~/` at the beginning of a word, as a shell does. */
export const expandHomeInCommand = (command: readonly string[], home: string): readonly string[] =>
  command.map((word) => word.replace(/^(--?[\w-]+=)?~\//, (_, option = '') => `${option}${home}/`))

/** Substitutes `$PORT` and `$RPC`. @param rpc the helpers' addresses. If omitted, `$RPC` is kept, since it may be a shell variable. */
export const fillCommandPlaceholders = (
  command: readonly string[],
  port: number,
  rpc?: string,
): readonly string[] =>
  command.map((word) => word.replace(PORT_WORD, String(port)).replace(RPC_WORD, (found) => rpc ?? found))

const commandKind = (example: string): ValueKind<readonly string[]> => ({
  accepts: `a list of texts in which $PORT stands for the port, such as ${example}`,
  read: (given) => {
    const isWord = (word: unknown): boolean =>
      typeof word === 'number' || (typeof word === 'string' && !word.includes('\0'))
    const words = Array.isArray(given) && given.every(isWord) ? given.map(String) : []
    return words[0] !== '' && words.some((word) => word.search(PORT_WORD) >= 0) ? words : new Refused()
  },
})

type Kinds = Readonly<Record<string, ValueKind<unknown>>>
type Read<Of extends Kinds> = {
  readonly [Key in keyof Of]?: Of[Key] extends ValueKind<infer Value> ? Value : never
} & {
  readonly command: readonly string[]
}

/** Hints for two TOML mistakes: a dot in a name starts a nested table, and every line after a table header belongs to that table. */
function adviceOn(key: string, written: unknown): string {
  if (typeof written !== 'object' || Array.isArray(written)) return ''
  return Object.hasOwn(Object(written), 'command')
    ? '; write a name with a dot in quotes'
    : `; move \`${key}.…\` above the first table`
}

/** Builds a parser for a TOML table with the keys in `kinds`, of which only `command` is required. */
function tableKind<Of extends Kinds, Value>(
  kinds: Of,
  build: (table: Read<Of>) => Value | Refused,
): ValueKind<Value> {
  const optional = Object.keys(kinds).filter((key) => key !== 'command')
  return {
    accepts: `a table with command, and optionally ${optional.slice(0, -1).join(', ')} and ${optional.at(-1)}`,
    read: (table) => {
      if (typeof table !== 'object' || table === null || Array.isArray(table)) return new Refused()
      const values = new Map<string, unknown>()
      for (const [key, written] of Object.entries({ command: undefined, ...table })) {
        const kind = Object.hasOwn(kinds, key) ? kinds[key] : undefined
        if (kind === undefined) return new Refused(`${key} is none of them${adviceOn(key, written)}`)
        const value = kind.read(written)
        if (value instanceof Refused)
          return new Refused(`${key} must be ${describeAcceptedValues(kind, value)}`)
        values.set(key, value)
      }
      return build(Object.fromEntries(values) as Read<Of>)
    },
  }
}

const GPU_KEYS = {
  gpus: integerKind(0, LIMITS.gpuDevicesMax),
  gpu_kind: wordKind(
    GPU_KINDS.join(' or '),
    (text) => GPU_KINDS.find((kind) => kind === text) ?? new Refused(),
  ),
  min_vram: byteSizeKind({ unitBytes: MiB }),
}

const programOf = ({ command, gpus, gpu_kind, min_vram }: Read<typeof GPU_KEYS>): Program => ({
  command,
  gpus,
  minVramMib: min_vram,
  ...(gpu_kind !== undefined && { gpuKind: gpu_kind }),
})

const helpersKind = tableKind(
  {
    command: commandKind('["rpc-server", "--port", "$PORT"]'),
    machines: integerKind(1, LIMITS.modelHelpersMax),
    on: listKind(textKind('a name', LIMITS.idBytesMax), {
      accepts: 'a list of machines',
      max: LIMITS.modelHelpersMax,
    }),
    ...GPU_KEYS,
  },
  (table): GpuHelperConfig | Refused => {
    const on = table.on?.length ? [...new Set(table.on.map((name) => name.toLowerCase()))] : undefined
    const { machines = on?.length ?? 1 } = table
    if (on !== undefined && on.length < machines)
      return new Refused(`on names fewer than ${machines} machines`)
    return { ...programOf(table), machines, on }
  },
)

const remoteFileKind = wordKind('MACHINE:PATH', (text): RemoteFile | Refused => {
  const [, node, path] = /^([^:/\s]+):([^\0]*[^\0/.~])\/*$/.exec(text) ?? []
  return node === undefined || path === undefined ? new Refused() : { node, path }
})

const serverKind = tableKind(
  {
    command: commandKind('["llama-server", "-m", "a.gguf", "--port", "$PORT"]'),
    ...GPU_KEYS,
    idle: durationKind({ minMs: 1000, maxMs: 7 * 24 * 3_600_000 }),
    memory: byteSizeKind({ unitBytes: MiB }),
    fetch: listKind(remoteFileKind, {
      accepts: 'files or folders of other machines, such as ["nas:models/a.gguf"]',
      max: LIMITS.modelsMax,
    }),
    helpers: helpersKind,
  },
  (table): Omit<OnDemandModelConfig, 'name'> | Refused => {
    const { idle: idleMs = 600_000, memory: memoryMib, fetch, helpers } = table
    if (helpers !== undefined && table.command.every((word) => word.search(RPC_WORD) < 0))
      return new Refused('with helpers, command must have $RPC for their addresses, as in "--rpc", "$RPC"')
    if (helpers === undefined && table.command.includes('$RPC'))
      return new Refused('command has $RPC, so helpers is needed')
    return { ...programOf(table), idleMs, memoryMib, fetch, helpers }
  },
)

/** Validates a `[models.start.NAME]` table, but returns it unparsed, so that the setting can be shown and compared as written. */
export const startTableKind: ValueKind<RawModelStartTable> = {
  accepts: serverKind.accepts,
  read: (given) => {
    const table = typeof given === 'string' ? tryOrUndefined((): unknown => JSON.parse(given)) : given
    const server = serverKind.read(table)
    return server instanceof Refused ? server : (table as RawModelStartTable)
  },
}

export const parseOnDemandModelConfig = (name: string, table: RawModelStartTable): OnDemandModelConfig => ({
  name,
  ...parseValueOrThrow(serverKind, 'models.start', table),
})
