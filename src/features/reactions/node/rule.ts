/** Rules and channels, after they were read from `populi.toml`. */
import { createHash } from 'node:crypto'
import type { EventType } from '../../../base/index.ts'

export type Argv = readonly [string, ...string[]]

/** A destination for notifications. Its URL, topic and token are secrets. */
export type NotificationChannel = { readonly name: string } & (
  | { readonly type: 'webhook'; readonly url: string; readonly token: string | undefined }
  | {
      readonly type: 'ntfy'
      readonly url: string
      readonly token: string | undefined
      readonly topic: string
    }
  | { readonly type: 'command'; readonly command: Argv }
  | { readonly type: 'desktop' }
)

export type RuleAction =
  | { readonly type: 'run'; readonly command: Argv }
  /** `node` is the machine to drain or quarantine. It defaults to the machine that the event is about. */
  | { readonly type: 'drain' | 'quarantine'; readonly node: string | undefined }

export interface Rule {
  /** A digest of the rule without its name. Cooldowns are keyed by it, so that they survive reordering the rules. */
  readonly id: string
  readonly name: string
  readonly on: readonly EventType[]
  /** `nodes`, `tasks` and `reasons` are filters. An empty filter matches everything. */
  readonly nodes: readonly string[]
  readonly tasks: readonly string[]
  readonly reasons: readonly string[]
  readonly ranLongerThanMs: number
  readonly lastsMs: number
  readonly cooldownMs: number
  readonly priority: number
  /** Dry run: the rule records what it would do, but takes no action. */
  readonly watch: boolean
  /** The names of the channels to notify. */
  readonly notify: readonly string[]
  readonly speak: Argv | undefined
  readonly acts: readonly RuleAction[]
}

export interface RuleSet {
  /** The highest priority comes first. */
  readonly rules: readonly Rule[]
  readonly channels: readonly NotificationChannel[]
}

export const NO_RULES: RuleSet = { rules: [], channels: [] }

export const SHORT_HASH_CHARS = 16

export const hashValues = (...values: readonly unknown[]): string =>
  createHash('sha256').update(JSON.stringify(values)).digest('base64url').slice(0, SHORT_HASH_CHARS)
