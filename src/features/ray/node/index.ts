import { randomBytes } from 'node:crypto'
import { CodedError, LAUNCHER_TOKEN_VARIABLE } from '../../../base/index.ts'
import type { FeatureParts } from '../../../node/index.ts'
import { splitRayCommand, wrapInRayLauncher } from './command.ts'

export const create = (): FeatureParts => ({
  handlers: {},
  admit: (request) => {
    if (request.ray !== true) return request
    if (request.machines === undefined) throw new CodedError('task.ray_needs_machines')
    splitRayCommand(request.argv)
    return {
      ...request,
      secrets: { ...request.secrets, [LAUNCHER_TOKEN_VARIABLE]: '' },
      secretValues: { ...request.secretValues, [LAUNCHER_TOKEN_VARIABLE]: randomBytes(32).toString('hex') },
    }
  },
  rankCommand: ({ group, demand }, command, node) =>
    group?.ray && wrapInRayLauncher(command, node, demand.resources),
})
