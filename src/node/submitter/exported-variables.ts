/** The variables that were exported where a task was typed. Its record has their values only encrypted, and a worker gets them in the clear. */

import { CodedError, checkLimit, LIMITS } from '../../base/index.ts'
import type { Command, SecretValues } from '../../task/index.ts'
import type { RunRequest } from '../control/views/task-view.ts'

export interface ExportedVariableCipher {
  seal(values: SecretValues): string
  open(sealed: string): SecretValues | undefined
}

/** Replaces the values in a request with their encrypted form. @throws CodedError `limit.exceeded`, `wire.unknown_type` */
export function sealExported(cipher: ExportedVariableCipher | undefined, given: RunRequest): RunRequest {
  const { exportedValues: values, ...request } = given
  if (values === undefined) return given
  if (cipher === undefined) throw new CodedError('wire.unknown_type', { what: 'option', got: 'exported' })
  const bytes = Buffer.byteLength(JSON.stringify(values))
  checkLimit('the exported variables', bytes, LIMITS.exportedVariablesBytesMax, 'bytes')
  return { ...request, exported: { names: Object.keys(values).sort(), sealed: cipher.seal(values) } }
}

/** The values that the task's own variables and secrets do not override. */
export function openExported(
  cipher: ExportedVariableCipher | undefined,
  { exported, env, secrets }: Partial<Pick<Command, 'exported' | 'env' | 'secrets'>> = {},
): SecretValues | CodedError {
  const own = { ...env, ...secrets }
  const names = exported?.names.filter((name) => !Object.hasOwn(own, name)) ?? []
  if (exported === undefined || names.length === 0) return {}
  const values = cipher?.open(exported.sealed)
  if (values === undefined) return new CodedError('secret.variables_unreadable')
  return Object.fromEntries(names.map((name) => [name, values[name] ?? '']))
}

/** The command as a worker gets it. */
export const addExportedValues = (command: Command, values: SecretValues): Command =>
  Object.keys(values).length === 0
    ? command
    : { ...command, env: { ...values, ...command.env }, exported_names: Object.keys(values) }
