/** The permissions of an agent. */
import { CodedError, type Demand } from '../../../base/index.ts'

export interface AgentRights {
  /** The folder from which the agent may upload, with symlinks resolved. */
  readonly root: string
  readonly readOnly: boolean
  /** The machines on which the agent may run commands. `undefined` allows all. */
  readonly on: readonly string[] | undefined
  readonly maxGpus: number | undefined
}

/** The session name prefix that marks a task as an agent's. The session is used because the node stores it with the task. */
const SESSION_PREFIX = 'agent:'

export const buildAgentSessionName = (agent: string): string => `${SESSION_PREFIX}${agent}`

export const isAgentTask = ({ session = '' }: Demand): boolean => session.startsWith(SESSION_PREFIX)

/** Whether `path` is `folder` or lies inside it. Both must be absolute, with symbolic links resolved. */
export const isInside = (folder: string, path: string): boolean =>
  folder === '/' || `${path}/`.startsWith(`${folder}/`)

/** @throws CodedError `agent.machine_not_allowed` */
export function resolveAllowedMachine({ on }: AgentRights, asked: string | undefined): string | undefined {
  if (on === undefined) return asked
  const found = asked === undefined ? on[0] : on.find((name) => name.toLowerCase() === asked.toLowerCase())
  if (found !== undefined) return found
  throw new CodedError('agent.machine_not_allowed', { node: `${asked}`, allowed: on.join(', ') })
}
