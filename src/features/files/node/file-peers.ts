/** Resolves node names, and checks the access to files between two nodes. */

import type { CodedError, PeerId } from '../../../base/index.ts'
import { findMatchingName } from '../../../base/values/index.ts'
import {
  createNoSuchNodeError,
  findInboundAccessError,
  findOutboundAccessError,
} from '../../../node/index.ts'
import type { FilesContext } from './context.ts'

export const findPeer = ({ registry }: FilesContext, typed: string): PeerId | undefined =>
  registry.peerOf(findMatchingName(typed, registry.names()) ?? typed)

/** @param typed `undefined` for the local node. @throws CodedError `task.no_such_node` */
export function resolvePeer(context: FilesContext, typed: string | undefined): PeerId {
  if (typed === undefined) return context.transport.self
  const peer = findPeer(context, typed)
  if (peer === undefined) throw createNoSuchNodeError(typed, context.registry.names())
  return peer
}

/** Checks that files can be exchanged with `peer`. @throws CodedError `files.off_here`, `files.barred`, `net.peer_unreachable` */
export function requireUsablePeer(context: FilesContext, peer: PeerId): void {
  const { transport } = context
  requireAccessTo(context, peer, false)
  if (peer === transport.self) return
  if (!transport.canReach(peer)) throw context.rpc.buildUnreachableError(peer)
}

/** @param isOpen whether the access is in progress. @throws CodedError `files.off_here`, `files.barred` */
export function requireAccessTo(context: FilesContext, peer: PeerId, isOpen: boolean): void {
  if (peer === context.transport.self) return
  const refusal = findOutboundAccessError(context, 'files', peer, isOpen)
  if (refusal !== undefined) throw refusal
}

/** Why `peer` may not access this node's files. */
export const findRefusal = (context: FilesContext, peer: PeerId, isOpen: boolean): CodedError | undefined =>
  peer === context.transport.self ? undefined : findInboundAccessError(context, 'files', peer, isOpen)
