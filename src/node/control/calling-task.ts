/** A command that runs inside a task says so, for the audit log. It has the account of the node, so it could also lie. */
import type { IncomingHttpHeaders } from 'node:http'

const HEADER = 'x-populi-task'

const idIn = (text: unknown): string | undefined =>
  typeof text === 'string' && /^\d{1,16}$/.test(text) ? text : undefined

export function callingTask(env: NodeJS.ProcessEnv): Readonly<Record<string, string>> {
  const id = idIn(env['POPULI_TASK_ID'])
  return id === undefined ? {} : { [HEADER]: id }
}

export const taskOfCall = (headers: IncomingHttpHeaders): string | undefined => idIn(headers[HEADER])
