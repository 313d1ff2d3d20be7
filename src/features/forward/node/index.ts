/** Connects `populi forward` with the parts of the node that it uses. */

import type { TaskId } from '../../../base/index.ts'
import { CodedError } from '../../../base/index.ts'
import { CORE_CALLS } from '../../../node/control/index.ts'
import { buildPeerContext, createNoSuchNodeError, type FeatureParts, type Host } from '../../../node/index.ts'
import { findTaskIdByName } from '../../anywhere/spec.ts'
import type { FORWARD_CALLS } from '../spec.ts'
import { type ForwardedTask, Forwards } from './forwards.ts'

export function create(host: Host): FeatureParts<typeof FORWARD_CALLS> {
  const { config, registry, node, network, hooks } = host
  const urls = (): readonly string[] => [
    ...network.addresses(),
    ...host.facadeUrls(),
    ...hooks.all('urls').flatMap((own) => own()),
  ]
  const forwards = new Forwards({
    ...buildPeerContext(host),
    isAdmin: (peer) => registry.isAdmin(peer),
    hasTaskHere: (peer) => node.worker.runningFor(peer).length > 0,
    findLoopback: async (...target) => hooks.one('guests')?.findLoopback(...target),
    peerOf: (name) => registry.peerOf(name),
    noSuchNode: (name) => createNoSuchNodeError(name, registry.names()),
    findTask: (id) => node.submitter.get(id) ?? followElsewhere(host, id),
    describeMissingPath: (peer) => node.describeMissingPath(peer),
    nodePorts: () => [config.peerPort, config.facadePort, ...urls().flatMap(parseAddressPorts)],
  })
  return {
    handlers: {
      forward: async (request, ...reader) => {
        const to = host.core.existing(request.to)
        const task =
          registry.peerOf(to) === undefined ? await findTaskIdByName(host.control, to, 'read') : undefined
        const view = task && (await host.control.as('node', CORE_CALLS).task(task))
        if (view?.array && view.waits)
          throw new CodedError('task.is_array', { taskId: view.taskId, progress: view.waits })
        const followsName = view?.server !== undefined && view.name === request.to
        const machine = followsName ? registry.peerOf(view.node ?? view.queuedFor ?? '') : undefined
        return forwards.run({ ...request, to: task ?? to }, ...reader, machine)
      },
    },
    start: () => host.onStop(() => forwards.stop()),
  }
}

/** How long the state of another machine's task is cached. */
const VIEW_AGE_MS = 2000

/** Follows a task submitted on another machine. Reading a stale `record` triggers a refresh, so there is no timer to stop. */
async function followElsewhere({ control, scheduler, registry }: Host, id: TaskId): Promise<ForwardedTask> {
  const client = control.as('node', CORE_CALLS)
  let view = await client.task(id)
  let askedAt = scheduler.now()
  const renew = async (): Promise<void> => {
    askedAt = Number.POSITIVE_INFINITY
    view = await client.task(id).catch(() => view)
    askedAt = scheduler.now()
  }
  const task = {
    get record() {
      if (scheduler.now() - askedAt > VIEW_AGE_MS) void renew()
      const peer = view.node && registry.peerOf(view.node)
      return { state: view.state, attempt: peer && { peer } }
    },
  }
  return { task }
}

/** The TCP ports of a multiaddr, or the port of a URL. */
export function parseAddressPorts(address: string): readonly number[] {
  const pattern = address.startsWith('/') ? /\/tcp\/(\d+)/g : /:(\d+)(?:\/|$)/g
  return Array.from(address.matchAll(pattern), ([, port]) => Number(port))
}
