import { taskId } from '../../../base/index.ts'
import type { Host, Parts } from '../../../node/index.ts'
import type { ARTIFACT_CALLS } from '../spec.ts'
import { Artifacts } from './artifacts.ts'

export function create(host: Host): Parts<typeof ARTIFACT_CALLS, Artifacts> {
  const artifacts = new Artifacts(host, host.node)
  return {
    handlers: { artifacts: (id, request) => artifacts.of(taskId(id), request) },
    service: artifacts,
    artifacts: artifacts.outbox,
    start: async () => {
      await artifacts.start()
      host.onStop(() => artifacts.outbox.stop())
    },
  }
}
