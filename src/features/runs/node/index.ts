import { CodedError, present, type TaskId } from '../../../base/index.ts'
import { CORE_CALLS } from '../../../node/control/index.ts'
import type { FeatureParts, Host } from '../../../node/index.ts'
import { filesFeature } from '../../files/index.ts'
import type { RUN_CALLS } from '../spec.ts'
import { PastRuns } from './past-runs.ts'

export function create(host: Host): FeatureParts<typeof RUN_CALLS> {
  const files = () => present(host.use(filesFeature), 'the feature files').transfers.client
  const runs = new PastRuns(host, files, (id) => host.control.as('node', CORE_CALLS).task(id))
  return {
    handlers: {
      findMaker: async ({ path }) => {
        const made = await files().call('findMaker', { path })
        if (made === null) throw new CodedError('files.no_maker', { path })
        return { taskId: made.task as TaskId, path: made.path }
      },
      variables: async ({ task }) => {
        const { env, secrets } = (await runs.readRequest(task)) ?? {}
        return { env, secrets }
      },
      compareRuns: ({ one, other }) => runs.compare(one, other),
      repeatRun: ({ task, secretValues, changes }) => runs.repeat(task, secretValues, changes),
    },
  }
}
