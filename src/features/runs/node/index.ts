import { CodedError, LOCALE_VARIABLE, present, type TaskId } from '../../../base/index.ts'
import { CORE_CALLS } from '../../../node/control/index.ts'
import type { FeatureParts, Host } from '../../../node/index.ts'
import { anywhereFeature } from '../../anywhere/index.ts'
import { artifactsFeature } from '../../artifacts/index.ts'
import { filesFeature } from '../../files/index.ts'
import { RUN_CALLS, type ValuesPage, type ValuesRequest } from '../spec.ts'
import { PastRuns } from './past-runs.ts'
import { ValueRecorder } from './value-recorder.ts'

// Exported for benchmarks.
export { ValueStore } from './value-store.ts'

export function create(host: Host): FeatureParts<typeof RUN_CALLS> {
  const files = () => present(host.use(filesFeature), 'the feature files').transfers.client
  const runs = new PastRuns(host, files, (id) => host.control.as('node', CORE_CALLS).task(id))
  const recorder = new ValueRecorder(host)
  host.onStop(() => recorder.stop())
  return {
    start: () => {
      host.use(artifactsFeature)?.watchArrivals((...arrival) => recorder.expectArtifact(...arrival))
      // The node may have stopped between the end of a task and its row.
      for (const { taskId } of host.node.submitter.records()) recorder.recordSoon(taskId)
    },
    onTaskEnded: (id) => recorder.recordSoon(id),
    onTasksForgotten: (records) => recorder.recordFinally(records),
    handlers: {
      values: (id, request) => askKeeper(host, id, request) ?? recorder.read(id, request),
      findMaker: async ({ path }) => {
        const made = await files().call('findMaker', { path })
        if (made === null) throw new CodedError('files.no_maker', { path })
        return { taskId: made.task as TaskId, path: made.path }
      },
      variables: async ({ task }) => {
        const { env, secrets, exported } = (await runs.readRequest(task)) ?? {}
        // The locale goes with the variables of a shell, also if that has exported no others.
        return { env, secrets, ...(env && LOCALE_VARIABLE in env && { exported: exported?.names ?? [] }) }
      },
      listOtherVariables: async ({ task, values }) => {
        const request = await runs.readRequest(task)
        const [exported, own] = [runs.readExported(request), { ...request?.env, ...request?.secrets }]
        const differs = (name: string): boolean =>
          !Object.hasOwn(own, name) && exported[name] !== values[name]
        return {
          names: request
            ? Object.keys({ ...exported, ...values })
                .filter(differs)
                .sort()
            : [],
        }
      },
      compareRuns: ({ one, other }) => runs.compare(one, other),
      repeatRun: ({ task, secretValues, changes }) => runs.repeat(task, secretValues, changes),
    },
  }
}

/** The history of this machine also has the tasks that it has handed over, whose values are at their keeper. */
function askKeeper(host: Host, id: TaskId, request: ValuesRequest): Promise<ValuesPage> | undefined {
  if (host.node.submitter.get(id) !== undefined) return undefined
  const { history, forwarding } = present(host.use(anywhereFeature), 'the feature anywhere')
  const { submitter } = history.get(id) ?? {}
  const keeper = submitter && host.registry.peerOf(submitter)
  if (keeper === undefined || keeper === host.identity.peerId) return undefined
  return forwarding.callAt(keeper, RUN_CALLS.values, [id, request]) as Promise<ValuesPage>
}
