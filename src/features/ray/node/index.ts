import { randomBytes } from 'node:crypto'
import { CodedError, LAUNCHER_TOKEN } from '../../../base/index.ts'
import type { FeatureParts } from '../../../node/index.ts'
import { rayCommand, splitRayCommand } from './command.ts'

export const create = (): FeatureParts => ({
  handlers: {},
  admit: (request) => {
    if (request.ray !== true) return request
    if (request.machines === undefined) throw new CodedError('task.ray_needs_machines')
    splitRayCommand(request.argv)
    return {
      ...request,
      secrets: { ...request.secrets, [LAUNCHER_TOKEN]: '' },
      secretValues: { ...request.secretValues, [LAUNCHER_TOKEN]: randomBytes(32).toString('hex') },
    }
  },
  rankCommand: ({ group, demand }, command, node) =>
    group?.ray && rayCommand(command, node, demand.resources),
})
