/** A task has the Python packages that its command has at home (ADR 0127). */

import type { Notice } from '../../base/index.ts'
import { absolutePath } from '../../cli/index.ts'
import { defineFeature } from '../feature.ts'
import { ENVIRONMENT_CALLS } from './spec.ts'

const COMMON = { entries: ['run', 'submit', 'mcp', 'shell'], isDerived: true } as const

export const environmentsFeature = defineFeature({
  name: 'environments',
  calls: ENVIRONMENT_CALLS,
  taskOptions: [
    {
      ...COMMON,
      flag: '--environment <folder>',
      help: 'the command gets the packages of this virtual environment, conda environment or Python program (default: with --files, the one whose program it names)',
      field: 'environment.isNamed',
    },
    {
      ...COMMON,
      flag: '--no-environment',
      help: 'the command has the Python packages of its worker, and no packages of Node.js are installed for it',
      field: 'environment.isNamed',
    },
  ],
  load: () => import('./node/index.ts'),
  completeRequest: async (cli, { environment }: { environment?: string | false }, request) => {
    if (environment === false || (environment ?? request.folder) === undefined) return request
    const { findEnvironment } = await import('./cli/find-environment.ts')
    const notices: Notice[] = []
    const found = await findEnvironment(cli.io, request, environment, (more) => notices.push(...more))
    const { withNodePackages } = await import('./cli/node-packages.ts')
    let whole = withNodePackages(found ? { ...request, environment: found } : request)
    if (found?.tools) {
      const { withUvLock, withUvProjects } = await import('./cli/uv-lock.ts')
      const shell = { cwd: absolutePath(cli.io, '.'), env: cli.io.env }
      whole = withUvLock(shell, withUvProjects(shell, whole))
    }
    const { resources } = request.demand ?? {}
    if (whole.environment && resources?.gpus) {
      const asked = {
        environment: whole.environment,
        resources,
        folder: request.folder?.path,
        on: request.on,
      }
      // The submission reports what is wrong with the environment.
      const checked = await cli
        .clientOf(ENVIRONMENT_CALLS)
        .checkGpuBuilds(asked)
        .catch(() => undefined)
      notices.push(...(checked?.notices ?? []))
    }
    await cli.notices.print(notices)
    return whole
  },
})
