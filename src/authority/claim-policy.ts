/**
 * Decides which messages a node may handle, from the fields of the message and the record of the node. The rules are those of the legacy
 * server, with one difference: any node that is not public may handle a message without a privacy class (ADR 0023).
 */
import type { LegacyNode, MailMessage } from './legacy-rows.ts'

type Fields = LegacyNode['record']

/** Privacy classes that a public node may not handle. Any node may handle a sender-defined class, as with the legacy server. */
const NOT_FOR_PUBLIC: ReadonlySet<string | undefined> = new Set([
  undefined,
  'private',
  'trusted',
  'trusted_only',
])

/** Whether a node may claim the message. @param claimer the claiming node's record. @param owner the owner of the node that signed the message, if known. */
export function mayHandleMessage(message: MailMessage, claimer: Fields, owner: string | undefined): boolean {
  const visibility = normalizeText(claimer['visibility']) ?? 'private'
  const privacyClass = normalizeText(message.privacyClass)
  if (visibility === 'public' && NOT_FOR_PUBLIC.has(privacyClass)) return false
  if (privacyClass === 'trusted_only') return normalizeText(claimer['trust_tier']) !== 'new'
  if (privacyClass !== 'public') return true
  if (visibility === 'private') return false
  const policy = claimer['donation_policy']
  return !isFields(policy) || isDonatedTo(message, policy, owner)
}

function isDonatedTo(message: MailMessage, policy: Fields, owner: string | undefined): boolean {
  if (policy['public_mesh_opt_in'] === false) return false
  if (message.priority < Number(policy['min_priority'] ?? 0)) return false
  const { taskKind } = message
  if (taskKind !== undefined && !list(policy['slots']).some((slot) => isSlotFor(slot, taskKind))) return false
  if (owner !== undefined && list(policy['denied_users']).includes(owner)) return false
  const allowed = policy['allowed_users']
  return allowed == null || (owner !== undefined && list(allowed).includes(owner))
}

/** Whether a donation slot accepts `taskKind`. Underscores are dropped to match the legacy server, where `text_infer` is `textinfer`. */
function isSlotFor(slot: unknown, taskKind: string): boolean {
  const kind = isFields(slot) ? normalizeText(slot['task_kind']) : undefined
  return kind?.replaceAll('_', '') === taskKind.toLowerCase()
}

const isFields = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

const list = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : [])

/** Blank text counts as absent. */
function normalizeText(value: unknown): string | undefined {
  const text = typeof value === 'string' ? value.trim().toLowerCase() : ''
  return text === '' ? undefined : text
}
