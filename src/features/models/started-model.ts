/** One table `[models.start.NAME]`: a model server that the node starts when its model is asked for. */
import { LIMITS, MiB } from '../../base/index.ts'
import {
  acceptedBy,
  durationKind,
  Refused,
  sizeKind,
  type ValueKind,
  valueFrom,
  wholeKind,
} from '../../base/values/index.ts'

/** As the owner writes it. */
export interface StartTable {
  readonly command: readonly string[]
  readonly gpus?: number
  readonly min_vram?: string
  readonly idle?: string
}

export interface StartedModel {
  readonly name: string
  readonly command: readonly string[]
  readonly gpus: number | undefined
  readonly minVramMib: number | undefined
  readonly idleMs: number
}

export const PORT_WORD = /\$PORT\b|\$\{PORT\}/g

const commandKind: ValueKind<readonly string[]> = {
  accepts:
    'a list of texts in which $PORT stands for the port, such as ["llama-server", "-m", "a.gguf", "--port", "$PORT"]',
  read: (given) => {
    const isWord = (word: unknown): boolean =>
      typeof word === 'number' || (typeof word === 'string' && !word.includes('\0'))
    const words = Array.isArray(given) && given.every(isWord) ? given.map(String) : []
    return words[0] !== '' && words.some((word) => word.search(PORT_WORD) >= 0) ? words : new Refused()
  },
}

const KINDS = {
  command: commandKind,
  gpus: wholeKind(0, LIMITS.gpuDevicesMax),
  min_vram: sizeKind({ unitBytes: MiB }),
  idle: durationKind({ minMs: 1000, maxMs: 7 * 24 * 3_600_000 }),
} as const

export const startTableKind: ValueKind<StartTable> = {
  accepts: 'a table with command, and optionally gpus, min_vram and idle',
  read: (given) => {
    const table = typeof given === 'string' ? fromJson(given) : given
    if (typeof table !== 'object' || table === null || Array.isArray(table)) return new Refused()
    const unknown = Object.keys(table).find((key) => !Object.hasOwn(KINDS, key))
    if (unknown !== undefined) return new Refused(`${unknown} is none of them`)
    for (const [key, written] of Object.entries({ command: undefined, ...table })) {
      const kind = KINDS[key as keyof typeof KINDS]
      const value = kind.read(written)
      if (value instanceof Refused) return new Refused(`${key} must be ${acceptedBy(kind, value)}`)
    }
    return table as StartTable
  },
}

function fromJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

export const startedModel = (
  name: string,
  { command, gpus, min_vram, idle = '10min' }: StartTable,
): StartedModel => ({
  name,
  command: valueFrom(KINDS.command, 'command', command),
  gpus: gpus === undefined ? undefined : valueFrom(KINDS.gpus, 'gpus', gpus),
  minVramMib: min_vram === undefined ? undefined : valueFrom(KINDS.min_vram, 'min_vram', min_vram),
  idleMs: valueFrom(KINDS.idle, 'idle', idle),
})
