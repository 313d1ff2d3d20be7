/** Headers that name the calling task or agent for the audit log. They cannot be verified, because the caller runs as the node's user. */
import type { IncomingHttpHeaders } from 'node:http'
import { LIMITS } from '../../base/index.ts'

const HEADER = 'x-populi-task'
const AGENT_HEADER = 'x-populi-agent'

const idIn = (text: unknown): string | undefined =>
  typeof text === 'string' && /^\d{1,16}$/.test(text) ? text : undefined

export function buildTaskHeader(env: NodeJS.ProcessEnv): Readonly<Record<string, string>> {
  const id = idIn(env['POPULI_TASK_ID'])
  return id === undefined ? {} : { [HEADER]: id }
}

export const readTaskHeader = (headers: IncomingHttpHeaders): string | undefined => idIn(headers[HEADER])

/** Sanitises the name that a client chose for itself, before it goes into headers and logs. */
export const sanitizeAgentName = (claimed: string): string =>
  (claimed.match(/[\w.]+/g) ?? ['unnamed']).join('-').slice(0, LIMITS.agentNameCharsMax)

export const buildAgentHeader = (name: string | undefined): Readonly<Record<string, string>> =>
  name === undefined ? {} : { [AGENT_HEADER]: sanitizeAgentName(name) }

export function readAgentHeader({ [AGENT_HEADER]: name }: IncomingHttpHeaders): string | undefined {
  return typeof name === 'string' ? `agent ${sanitizeAgentName(name)}` : undefined
}
