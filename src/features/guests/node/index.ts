/** Connects the rules for guests with the worker, the node's record and `populi doctor`. */

import { execFile } from 'node:child_process'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { PeerId } from '../../../base/index.ts'
import { type NodeRecord, supportsProtocolFeature } from '../../../membership/index.ts'
import {
  abbreviatePeerId,
  type FeatureParts,
  type Host,
  loadTrustedSubmitters,
  saveTrustedSubmitters,
} from '../../../node/index.ts'
import type { GUESTS_CALLS } from '../spec.ts'
import { GuestSandboxManager, guestHomesPath } from './guests.ts'

/** The interval between sandbox tests, and so the longest delay before guests are accepted once bubblewrap is installed. */
const TRIAL_EVERY_MS = 30_000

const runsTasksOfOthers = ({ remote, runsNoCommands }: Host['config']): boolean =>
  remote.lends && !runsNoCommands

export async function create(host: Host): Promise<FeatureParts<typeof GUESTS_CALLS>> {
  const guests = new GuestSandboxManager(host, await trustedAtStart(host))
  return {
    handlers: {
      guests: async ({ change }) => {
        if (change !== undefined) await guests.setTrusted(change.node, change.isTrusted)
        await guests.trySandbox()
        host.node.membership.refreshRecord()
        const submitters = guests.submitters().map(({ nodeId, isTrusted }) => ({ nodeId, isTrusted }))
        return { lends: host.config.remote.lends, obstacle: guests.blocker, submitters }
      },
    },
    guests: {
      refusal: (submitter) => guests.refusal(submitter),
      confine: (record, spec) => guests.confine(record, spec),
      list: () => guests.submitters().flatMap(({ peer, isTrusted }) => (isTrusted ? [] : peer)),
      mayBeGuest: (socket) => guests.callers.mayBeGuest(socket),
    },
    start: () => start(host, guests),
    recordFields: () => recordFields(guests),
    cautions: () => [...ownCautions(host, guests), ...olderWorkers(host, guests)],
  }
}

/** When a data directory of an older version is upgraded, its existing submitters stay trusted. */
async function trustedAtStart({ stores, registry, logger }: Host): Promise<readonly PeerId[]> {
  const saved = loadTrustedSubmitters(stores.meta, logger)
  if (saved !== undefined) return saved
  const known = registry.list().flatMap(({ peer }) => (registry.roleOf(peer) === 'submitter' ? peer : []))
  await saveTrustedSubmitters(stores.meta, known)
  return known
}

/** Tests the sandbox only if the mesh has guests, because each test starts a process. */
function start(host: Host, guests: GuestSandboxManager): void {
  const { registry, scheduler, config, node } = host
  let wasTried = false
  let isStopped = false
  const tryIfNeeded = (): void => {
    if (isStopped || (wasTried && guests.blocker === undefined)) return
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
async function deleteFormerHomes({ dataDir, registry, logger }: Host): Promise<void> {
  for (const name of await readdir(guestHomesPath(dataDir)).catch(() => [])) {
    if (registry.isAdmitted(name as PeerId)) continue
    const path = join(guestHomesPath(dataDir), name)
    await promisify(execFile)('/bin/sh', ['-c', 'chmod -R u+rwx -- "$0"; rm -rf -- "$0"', path]).catch(
      (err: unknown) => logger.warn({ err }, 'the home folder of a former guest cannot be deleted'),
    )
  }
}

function recordFields(guests: GuestSandboxManager): Partial<NodeRecord> {
  const { blocker } = guests
  if (blocker === undefined) return {}
  const submitters = guests.submitters()
  if (submitters.length === 0) return {}
  const trusted = submitters.flatMap(({ peer, isTrusted }) => (isTrusted ? abbreviatePeerId(peer) : []))
  return { no_guests: { reason: blocker.reason, trusted } }
}

function ownCautions({ config, node }: Host, guests: GuestSandboxManager): readonly string[] {
  if (!runsTasksOfOthers(config)) return []
  const { blocker } = guests
  const rights = node.rights.role === 'admin' ? 'an admin' : 'this machine'
  return guests.submitters().flatMap(({ nodeId, isTrusted }) => {
    if (isTrusted)
      return `the submitter ${nodeId} is trusted here, so its tasks can read the key of this node and act as ${rights}; \`populi guests confine ${nodeId}\` ends that`
    return blocker === undefined
      ? []
      : `this machine refuses the tasks of the guest ${nodeId}, because ${blocker.cause}; ${blocker.hint}`
  })
}

function olderWorkers({ node }: Host, guests: GuestSandboxManager): readonly string[] {
  if (node.rights.role !== 'admin' || guests.submitters().length === 0) return []
  return node.membership
    .members()
    .filter(({ record }) => record?.remote_execute === true && !supportsProtocolFeature(record, 'guests'))
    .map(
      ({ nodeId }) =>
        `${nodeId} runs tasks of submitters without a sandbox, because its version of populi has none; update it, or use \`populi lend off\` there`,
    )
}
