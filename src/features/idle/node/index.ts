import { CodedError, isEndless } from '../../../base/index.ts'
import { CORE_CALLS } from '../../../node/control/index.ts'
import type { FeatureParts, Host } from '../../../node/index.ts'
import { nameOfTask } from '../../anywhere/spec.ts'
import { POLL_MS } from '../core/idle-clock.ts'
import { IdleMonitor } from './idle-monitor.ts'
import { SilentTasks } from './silent-tasks.ts'
import { scanTaskProcesses } from './task-processes.ts'

const OPTION = '--idle-timeout'

export function create(host: Host): FeatureParts {
  const monitor = new IdleMonitor(host, () => scanTaskProcesses(host.pidsOf))
  const silent = new SilentTasks(host.node, async (id) =>
    nameOfTask(await host.control.as('node', CORE_CALLS).task(id)),
  )
  return {
    handlers: {},
    admit: (request) => {
      const { demand, machines } = request
      if (demand?.resources?.idle_timeout === undefined) return request
      if (isEndless(demand?.resources)) throw new CodedError('task.not_for_restart', { option: OPTION })
      // A rank may wait while another one works, and its end would end them all.
      if (machines !== undefined)
        throw new CodedError('task.options_clash', { option: OPTION, other: '--machines' })
      return request
    },
    filter: (resources, { host_triple: triple }) =>
      resources.idle_timeout !== undefined && triple?.endsWith('darwin')
        ? `macOS does not measure the load of a task, which ${OPTION} needs`
        : undefined,
    ready: () =>
      host.onStop(
        host.scheduler.every(POLL_MS, () => {
          monitor.poll()
          silent.readNames()
        }),
      ),
    recordFields: () => monitor.recordFields,
    problems: () => silent.problems,
  }
}
