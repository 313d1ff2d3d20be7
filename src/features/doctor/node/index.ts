/** Connects `populi doctor` with the parts of the node that it asks. */
import { EVENT_TYPES, LIMITS, type UnixMs } from '../../../base/index.ts'
import { nameAmong } from '../../../base/values/index.ts'
import { isProtected } from '../../../http/index.ts'
import { longMessagesArrive, type MeshNetwork, tryPeer } from '../../../net/index.ts'
import { loadSecrets } from '../../../node/config/index.ts'
import type { DoctorView } from '../spec.ts'
import { servesOtherAccounts } from '../../../node/data-dir/own-account.ts'
import { CallBacks } from './call-backs.ts'
import { Examination } from './examination.ts'
import { findFirewall } from './firewall.ts'
import { LongMessages } from './long-messages.ts'
import { ownMachine } from './own-machine.ts'
import type { EventLog } from '../../../node/events/event-log.ts'
import type { Lifecycle } from '../../../node/lifecycle.ts'
import type { Listening } from '../../../node/listening.ts'
import type { MeshNode } from '../../../node/mesh/mesh-node.ts'
import type { Models } from '../../models/node/models.ts'
import type { OpenedNode } from '../../../node/open-node.ts'
import { noSuchNode } from '../../../node/submitter/placing.ts'
import { warningsOf } from '../../../node/local/warnings.ts'

interface ExaminingInit extends OpenedNode {
  readonly node: MeshNode
  readonly network: MeshNetwork
  readonly listening: Listening
  readonly models: Pick<Models, 'version'>
  readonly lifecycle: Pick<Lifecycle, 'onStop'>
}

/** Starts to watch for lost long messages, until the node stops. */
export function examiningParts(parts: ExaminingInit): {
  readonly examination: Examination
  readonly longMessages: LongMessages
} {
  const longMessages = watchLongMessages(parts)
  parts.lifecycle.onStop(async () => longMessages.stop())
  return { examination: createExamination(parts), longMessages }
}

function createExamination(parts: ExaminingInit): Examination {
  const { dataDir, config, book, identity, clock, events, node, network, listening, models } = parts
  const since = clock.wall()
  const worksForOthers = (): boolean => config.remote.lends || models.version !== undefined
  const machine = () => ownMachine(dataDir, config.keepsAwake && worksForOthers())
  const callBacks = new CallBacks({
    rpc: node.rpc,
    clock,
    member: (peer) => node.membership.member(peer),
    addressesOf: (peer) => node.addresses.addressesOf(peer),
    linkOf: (peer) => network.linkOf(peer),
    tryPeer,
    firewall: findFirewall,
    machine,
  })
  return new Examination({
    callBacks,
    firewall: findFirewall,
    machine,
    self: identity.peerId,
    members: () => node.membership.members(),
    isTooOld: (peer) => node.features.lacks(peer, 'call_backs'),
    warnings: () => [...warningsOf(node, listening), ...takenNames(events, since)],
    cautions: () => cautionsOf(parts),
    find: (typed) => {
      const names = book.list().map(({ nodeId }) => nodeId)
      const peer = book.peerOf(nameAmong(typed, names) ?? typed)
      if (peer === undefined) throw noSuchNode(typed, names)
      return peer
    },
  })
}

function cautionsOf({ config, book, node, stores }: ExaminingInit): readonly string[] {
  const isAdmin = node.rights.role === 'admin'
  const guests = book.list().filter(({ peer }) => book.isAdmitted(peer) && book.roleOf(peer) === 'submitter')
  const hasToken = isProtected({
    secrets: loadSecrets(process.env),
    signatureKeys: new Set(config.facade.signatureKeys),
  })
  return [
    ...(config.remote.lends && guests.length > 0
      ? [
          `tasks of the submitter ${guests.map(({ nodeId }) => nodeId).join(' and ')} run here with the account of this node, so they can read its key${isAdmin ? ' and act as an admin' : ''}; \`populi lend off\` ends that`,
        ]
      : []),
    ...(config.facade.legacy && isAdmin && servesOtherAccounts(config, stores.meta) && !hasToken
      ? [
          'every account of this machine can quarantine machines and revoke leases over HTTP; to allow only your own, set `facade.otherAccounts = false` in populi.toml and restart the node',
        ]
      : []),
    ...(isAdmin ? node.schedules.requests.known() : []).flatMap(({ name, warning }) =>
      warning === undefined ? [] : `in the schedule ${name}, ${warning}`,
    ),
  ]
}

function watchLongMessages({ scheduler, events, node, network }: ExaminingInit): LongMessages {
  const { addresses, orders } = node
  return new LongMessages({
    transport: network,
    scheduler,
    events,
    nameOf: (peer) => orders.nameOf(peer),
    arrive: async (peer) => {
      const link = network.linkOf(peer)
      return link && longMessagesArrive(peer, addresses.addressesOf(peer), link)
    },
  })
}

/** Machines that this node has refused since its start, because another one has their name. */
function takenNames(events: EventLog, sinceUnixMs: UnixMs): DoctorView['warnings'] {
  const all = events.query({ kinds: ['member'], node: undefined, sinceUnixMs, limit: LIMITS.eventsKept })
  const names = all.filter(({ type }) => type === 'member:conflict').map(({ node }) => node)
  return [...new Set(names)].map((name) => ({
    code: 'enrol.node_id_taken',
    message: `${name} ${EVENT_TYPES['member:conflict']}`,
    hint: 'To give the second machine a name of its own, run `populi invite` here, and then `populi up --new-key` there',
  }))
}
