import { type PythonEnvironment, present } from '../../../base/index.ts'
import type { RunRequest } from '../../../node/control/index.ts'
import type { FeatureParts, Host } from '../../../node/index.ts'
import { filesFeature } from '../../files/index.ts'
import { installedSchema, listVersions } from '../core/installed.ts'
import { EnvironmentRecorder } from './home/recorder.ts'
import { unpack } from './packing.ts'
import { WorkerEnvironments } from './worker-environments.ts'

type EnvironmentsService = {
  /** The versions that a request has recorded, or with `isNow` those that its environment has now. */
  listVersions(request: RunRequest, isNow?: boolean): Promise<Readonly<Record<string, string>>>
}

export function create(host: Host): FeatureParts<Record<never, never>, EnvironmentsService> {
  const recorder = new EnvironmentRecorder(() => host.clock.wall())
  const worker = new WorkerEnvironments(host)
  const record = async ({ environment, folder }: RunRequest): Promise<PythonEnvironment | undefined> =>
    environment && (await recorder.record(environment, folder?.path))
  return {
    handlers: {},
    start: () => void present(host.use(filesFeature), 'the feature files').kept.caches.push(worker.store),
    // A retry takes the environment as it is now, like its folder.
    prepare: async (request) => {
      if (request.environment === undefined || request.sameCodeAs) return request
      const [environment, { folder }] = [await record(request), request]
      if (folder === undefined || environment?.extensions === undefined) return { ...request, environment }
      const alsoIfThere = [...new Set([...(folder.alsoIfThere ?? []), ...environment.extensions])]
      return { ...request, environment, folder: { ...folder, alsoIfThere } }
    },
    steps: (init) => worker.listSteps(init),
    service: {
      listVersions: async (request, isNow) => {
        const { packages } =
          (isNow ? await record(request).catch(() => undefined) : request.environment) ?? {}
        return packages === undefined ? {} : listVersions(unpack(installedSchema, packages))
      },
    },
  }
}
