/** `populi wake`, `populi wakeable` and `populi sleep-when-idle`, and their settings. */

import { z } from 'zod'
import { LIMITS } from '../../base/index.ts'
import { defineSetting, durationKind, onOffKind, wordKind } from '../../base/values/index.ts'
import {
  count,
  defineCall,
  defineStreamCall,
  interruptionWithStatusHint,
  list,
  nodeIdField,
  optional,
  text,
} from '../../node/control/index.ts'
import { EXECUTING_ROLES, SUBMITTING_ROLES } from '../../node/roles/index.ts'

const IDLE_MS_MAX = 7 * 86_400_000
const span = durationKind({ minMs: LIMITS.idleSleepMsMin, maxMs: IDLE_MS_MAX })

/** Parses the idle timeout into milliseconds. `off` becomes 0. */
export const idleTimeoutKind = wordKind(`off, or ${span.accepts}`, (word) =>
  onOffKind.read(word) === false ? 0 : span.read(word),
)

export const WAKE_SETTINGS = {
  wakeable: defineSetting({
    key: 'wake.allow',
    env: ['POPULI_WAKE_ALLOW'],
    flag: 'wake-allow',
    kind: onOffKind,
    default: false,
    doc: 'Whether the mesh may wake this machine with wake-on-LAN. Its record then has the hardware addresses of its network cards. `populi wakeable` sets it.',
  }),
  sleepWhenIdleMs: defineSetting({
    key: 'wake.sleepWhenIdle',
    env: ['POPULI_WAKE_SLEEP_WHEN_IDLE'],
    flag: 'wake-sleep-when-idle',
    kind: idleTimeoutKind,
    default: 0,
    defaultText: 'off',
    doc: 'How long this machine stays awake after the mesh has woken it, once nothing runs and nobody is logged in. `populi sleep-when-idle` sets it.',
  }),
} as const

/** Only shell-safe characters are allowed, because hints put these names into shell commands. */
const plainName = text.max(LIMITS.addressBytesMax).regex(/^[\w.@-]+$/)

/** A machine's self-check for waking: the Wake-on-LAN state of each network card, and whether it may suspend. */
export const wakeCheckSchema = z.lazy(() =>
  z.object({
    cards: z
      .array(
        z.object({ name: plainName, state: z.enum(['on', 'off', 'wireless', 'unknown']).catch('unknown') }),
      )
      .max(LIMITS.wakeCardsMax)
      .readonly(),
    /** The node's user account, if the node is configured to suspend the machine but lacks permission. */
    suspendDeniedTo: optional(plainName),
  }),
)
export type WakeCheck = z.infer<typeof wakeCheckSchema>

const wakeNoticeSchema = z.discriminatedUnion('type', [
  z.object({ type: z.literal('sent'), node: nodeIdField, by: list(nodeIdField) }),
  /** Without `tookMs`, the machine was awake already. */
  z.object({ type: z.literal('awake'), node: nodeIdField, tookMs: optional(count) }),
])
export type WakeProgressEvent = z.infer<typeof wakeNoticeSchema>

const changeSchema = z.object({
  wakeable: optional(z.boolean()),
  sleepWhenIdleMs: optional(z.union([z.literal(0), z.int().min(LIMITS.idleSleepMsMin).max(IDLE_MS_MAX)])),
})
export type WakeSettingsChange = z.infer<typeof changeSchema>

const wakeSettingsSchema = z.object({
  wakeable: z.boolean(),
  sleepWhenIdleMs: count,
  cards: list(z.object({ name: text, mac: text, cidr: text })),
})
export type WakeSettingsView = z.infer<typeof wakeSettingsSchema>

export const WAKE_CALLS = {
  /** Sends the magic packet to a machine, directly or through a peer, and waits until the machine answers. */
  wake: defineStreamCall({
    route: 'POST /v1/wake',
    roles: SUBMITTING_ROLES,
    input: z.object({ node: text }),
    output: wakeNoticeSchema,
    lastEvent: 'awake',
    about: interruptionWithStatusHint('the wait for the machine'),
    audit: ({ node }) => ({ action: 'node.wake', subject: node }),
  }),
  /** Writes the given wake settings to `populi.toml`, and returns the effective settings. */
  wakeSettings: defineCall({
    route: 'POST /v1/wake/settings',
    roles: EXECUTING_ROLES,
    input: changeSchema,
    output: wakeSettingsSchema,
    audit: ({ wakeable, sleepWhenIdleMs }) =>
      (wakeable ?? sleepWhenIdleMs) === undefined ? undefined : { action: 'node.wake_settings', subject: '' },
  }),
}
