/** Connects the rules for guests with the worker, the node's record and `populi doctor`. */

import { execFile } from 'node:child_process'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { LIMITS, type PeerId } from '../../../base/index.ts'
import type { NodeRecord } from '../../../membership/index.ts'
import { buildCaution } from '../../../node/control/index.ts'
import {
  abbreviatePeerId,
  type FeatureParts,
  type Host,
  loadGuestShares,
  loadTrustedSubmitters,
} from '../../../node/index.ts'
import { EXECUTING_ROLES, SUBMITTING_ROLES } from '../../../node/roles/index.ts'
import type { GUESTS_CALLS } from '../spec.ts'
import { GuestSandboxManager, guestHomesPath } from './guests.ts'
import { listSharedPaths } from './shares.ts'
import { WorkerTrust } from './worker-trust.ts'

/** The interval between sandbox tests, and so the longest delay before guests are accepted once bubblewrap is installed. */
const TRIAL_EVERY_MS = 30_000

const runsTasksOfOthers = ({ remote, runsNoCommands }: Host['config']): boolean =>
  remote.lends && !runsNoCommands

export function create(host: Host): FeatureParts<typeof GUESTS_CALLS> {
  const trusted = loadTrustedSubmitters(host.stores.meta, host.logger)
  const shares = loadGuestShares(host.stores.meta, host.logger)
  const guests = new GuestSandboxManager(host, trusted, shares)
  const workers = new WorkerTrust(host)
  return {
    handlers: {
      shareWithGuest: async ({ node, ...share }) => {
        await guests.setShare(node, share)
        return {}
      },
      guests: async ({ change }) => {
        if (change !== undefined) {
          const { peer } = host.registry.find(change.node)
          const isWorker = host.registry.roleOf(peer) === 'worker'
          // A machine cannot trust itself: the choice belongs to the one that has the secrets or runs the guest.
          const refusal = host.node.rights.refusalHere(isWorker ? SUBMITTING_ROLES : EXECUTING_ROLES)
          if (refusal !== undefined) throw refusal
          await (isWorker
            ? workers.set(peer, change.isTrusted)
            : guests.setTrusted(change.node, change.isTrusted))
        }
        await guests.trySandbox()
        host.node.membership.refreshRecord()
        const { networkBlocker } = guests
        const submitters = guests.submitters().map(({ peer, nodeId, isTrusted }) => {
          const share = guests.shareOf(peer)
          const reaches = {
            paths: listSharedPaths(share, host.config.paths),
            privateFiles: share.privateFiles,
            hostNetwork: share.hostNetwork || networkBlocker !== undefined,
          }
          return {
            nodeId,
            isTrusted,
            reaches: isTrusted ? undefined : reaches,
            obstacle: guests.blockerOf(peer),
          }
        })
        return {
          lends: host.config.remote.lends,
          obstacle: guests.blockerOf(),
          noOwnNetwork: networkBlocker,
          submitters,
          workers: workers.list(),
        }
      },
    },
    guests: {
      refusal: (submitter) => guests.refusal(submitter),
      confine: (record, spec) => guests.confine(record, spec),
      list: () => guests.submitters().flatMap(({ peer, isTrusted }) => (isTrusted ? [] : peer)),
      findLoopback: (user, port, taskId) => guests.findLoopback(user, port, taskId),
      mayBeGuest: (socket) => guests.callers.mayBeGuest(socket),
    },
    trustedWorkers: () => workers.trusted,
    start: () => start(host, guests),
    recordFields: () => recordFields(guests),
    problems: (withCautions) => (withCautions ? ownCautions(host, guests).map(buildCaution) : []),
  }
}

/** Tests the sandbox only if the mesh has guests, because each test starts a process. */
function start(host: Host, guests: GuestSandboxManager): void {
  const { registry, scheduler, config, node } = host
  let wasTried = false
  let isStopped = false
  const tryIfNeeded = (): void => {
    if (isStopped || (wasTried && guests.submitters().every(({ peer }) => !guests.blockerOf(peer)))) return
    if (!runsTasksOfOthers(config) || guests.submitters().every(({ isTrusted }) => isTrusted)) return
    wasTried = true
    void guests.trySandbox().then(() => isStopped || node.membership.refreshRecord())
  }
  const stopTrials = scheduler.every(TRIAL_EVERY_MS, tryIfNeeded)
  registry.onAdded(tryIfNeeded)
  host.onStop(() => {
    isStopped = true
    stopTrials()
    guests.callers.stop()
  })
  tryIfNeeded()
  guests.callers.noticeSurvivors()
  if (node.worker.running === 0) void deleteFormerHomes(host)
}

/** Deletes the home folders of guests that left the mesh. Runs at startup, when none is in use. `chmod` handles read-only folders. */
async function deleteFormerHomes({ dataDir, registry, clockHistory, logger }: Host): Promise<void> {
  for (const name of await readdir(guestHomesPath(dataDir)).catch(() => [])) {
    if (registry.isAdmitted(name as PeerId)) continue
    // A wrong clock may have ended the membership.
    const end = registry.hasEnded(name as PeerId) ? registry.endOf(name as PeerId) : undefined
    if (end !== undefined && clockHistory.measureAge(end) < LIMITS.resultsKeptMs) continue
    const path = join(guestHomesPath(dataDir), name)
    await promisify(execFile)('/bin/sh', ['-c', 'chmod -R u+rwx -- "$0"; rm -rf -- "$0"', path]).catch(
      (err: unknown) => logger.warn({ err }, 'the home folder of a former guest cannot be deleted'),
    )
  }
}

function recordFields(guests: GuestSandboxManager): Partial<NodeRecord> {
  const submitters = guests.submitters()
  const blocker = guests.blockerOf() ?? submitters.flatMap(({ peer }) => guests.blockerOf(peer) ?? [])[0]
  if (blocker === undefined || submitters.length === 0) return {}
  // Placement reads this field as the submitters that are exempt from the refusal.
  const trusted = submitters.flatMap(({ peer }) => (guests.blockerOf(peer) ? [] : abbreviatePeerId(peer)))
  return { no_guests: { reason: blocker.reason, trusted } }
}

function ownCautions({ config, node }: Host, guests: GuestSandboxManager): readonly string[] {
  if (!runsTasksOfOthers(config)) return []
  const { networkBlocker } = guests
  const rights = node.rights.role === 'admin' ? 'an admin' : 'this machine'
  return guests.submitters().flatMap(({ peer, nodeId, isTrusted }) => {
    if (isTrusted)
      return `the submitter ${nodeId} is trusted here, so its tasks can read the key of this node and act as ${rights}; \`populi guests confine ${nodeId}\` ends that`
    const { hostNetwork } = guests.shareOf(peer)
    const blocker = guests.blockerOf(peer)
    if (blocker !== undefined)
      return `this machine refuses the tasks of the guest ${nodeId}, because ${blocker.cause}; ${blocker.hint}`
    return hostNetwork || networkBlocker === undefined
      ? []
      : `the guest ${nodeId} reaches the servers on this machine's loopback, because ${networkBlocker.cause}; ${networkBlocker.hint}`
  })
}
