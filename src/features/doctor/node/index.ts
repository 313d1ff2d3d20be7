/** Connects `populi doctor` with the parts of the node that it asks. */

import { EVENT_TYPES, LIMITS, type UnixMs } from '../../../base/index.ts'
import { longMessagesArrive, tryPeer } from '../../../net/index.ts'
import { type EventLog, type Host, type Parts, warningsOf } from '../../../node/index.ts'
import { modelsFeature } from '../../models/index.ts'
import type { DOCTOR_CALLS, DoctorView } from '../spec.ts'
import { CallBacks } from './call-backs.ts'
import { Examination } from './examination.ts'
import { findFirewall } from './firewall.ts'
import { LongMessages } from './long-messages.ts'
import { ownMachine } from './own-machine.ts'

export function create(host: Host): Parts<typeof DOCTOR_CALLS> {
  const longMessages = watchLongMessages(host)
  host.onStop(() => longMessages.stop())
  const examination = createExamination(host)
  return {
    handlers: { doctor: (request) => examination.run(request) },
    losesLongMessagesTo: (peer) => longMessages.areLostTo(peer),
  }
}

function createExamination(parts: Host): Examination {
  const { dataDir, config, book, identity, clock, events, node, network, listening, use } = parts
  const since = clock.wall()
  const worksForOthers = (): boolean => config.remote.lends || use(modelsFeature)?.version !== undefined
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
    find: (typed) => book.find(typed).peer,
  })
}

function cautionsOf({ config, book, node, hooks }: Host): readonly string[] {
  const isAdmin = node.rights.role === 'admin'
  const guests = book.list().filter(({ peer }) => book.isAdmitted(peer) && book.roleOf(peer) === 'submitter')

  return [
    ...(config.remote.lends && guests.length > 0
      ? [
          `tasks of the submitter ${guests.map(({ nodeId }) => nodeId).join(' and ')} run here with the account of this node, so they can read its key${isAdmin ? ' and act as an admin' : ''}; \`populi lend off\` ends that`,
        ]
      : []),
    ...hooks.all('cautions').flatMap((more) => more()),
  ]
}

function watchLongMessages({ scheduler, events, node, network }: Host): LongMessages {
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
