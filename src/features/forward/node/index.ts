/** Connects `populi forward` with the parts of the node that it uses. */

import { type Host, noSuchNode, type Parts, peerContextOf } from '../../../node/index.ts'
import type { FORWARD_CALLS } from '../spec.ts'
import { Forwards } from './forwards.ts'

export function create(host: Host): Parts<typeof FORWARD_CALLS> {
  const { config, book, node, network, hooks } = host
  const urls = (): readonly string[] => [
    ...network.addresses(),
    ...host.facadeUrls(),
    ...hooks.all('urls').flatMap((own) => own()),
  ]
  const forwards = new Forwards({
    ...peerContextOf(host),
    isAdmin: (peer) => book.isAdmin(peer),
    hasTaskHere: (peer) => node.worker.runningFor(peer).length > 0,
    peerOf: (name) => book.peerOf(name),
    noSuchNode: (name) => noSuchNode(name, book.names()),
    findTask: (id) => node.submitter.find(id),
    isTooOld: (peer) => node.features.lacks(peer, 'forwards'),
    nodePorts: () => [config.peerPort, config.facadePort, ...urls().flatMap(portsIn)],
  })
  return {
    handlers: {
      forward: (request, ...reader) =>
        forwards.run({ ...request, to: host.core.existing(request.to) }, ...reader),
    },
    start: () => host.onStop(() => forwards.stop()),
  }
}

/** The port of a multiaddr or URL. */
const portsIn = (address: string): readonly number[] =>
  [...address.matchAll(/(?:\/tcp\/|:)(\d+)/g)].map(([, port]) => Number(port))
