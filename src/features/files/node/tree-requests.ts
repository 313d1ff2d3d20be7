/** Asks other nodes to start or stop serving a file tree, and resolves the address from which to download it. */

import { type CodedError, isNetworkError, LIMITS, type PeerId, toCodedError } from '../../../base/index.ts'
import type { Rpc } from '../../../node/peers/index.ts'
import type { FilesProgress } from '../../../task/index.ts'
import type { FilesClient, ServedTreeAccess, TransferSource } from '../process/index.ts'
import type { FilesContext } from './context.ts'
import { RELEASE_FILE_TREE, SERVE_FILE_TREE, type ServeAnswer, type TreeRequest } from './messages.ts'

/** Lets other features transfer single files. The calling feature is responsible for access control. */
export interface FileTransfers {
  readonly client: Pick<FilesClient, 'call' | 'serve' | 'stopServing' | 'relay' | 'endRelay'>
  readonly sourceAt: (peer: PeerId, served: ServedTreeAccess) => Promise<TransferSource>
  readonly isLostLink: typeof isTransientTransferError
}

const LOOPBACK = '127.0.0.1'
/** Generous, because the other node may first have to start its files process and scan or delete a large folder. */
const SERVE_TIMEOUT_MS = 60_000
const RELEASE_TIMEOUT_MS = 5000

export type ReportProgress = (progress: FilesProgress) => void

/** For each node, the requests with a hello that await their answer. */
const openings = new WeakMap<Rpc, number>()

/**
 * Asks a peer to serve a file tree.
 * @param greeting the hello of the transfer, to which the peer may reply at once.
 * @returns where to download it, and what the peer says about it.
 * @throws CodedError of the peer, `net.*`
 */
export async function requestFileTree(
  context: FilesContext,
  peer: PeerId,
  tree: TreeRequest,
  greeting?: Uint8Array,
): Promise<{ from: TransferSource } & Omit<ServeAnswer, keyof ServedTreeAccess | 'opening'>> {
  const { rpc } = context
  const fits = (openings.get(rpc) ?? 0) < LIMITS.inlineOpeningsMax
  const hello = fits && greeting && greeting.length <= LIMITS.inlineOpeningBytesMax ? greeting : undefined
  const count = (step: number): void => void (hello && openings.set(rpc, (openings.get(rpc) ?? 0) + step))
  count(1)
  const { name, isFolder, warnings, resumes, hasOthers, save, opening, ...served } = await rpc
    .request(peer, SERVE_FILE_TREE, { ...tree, ...(hello && { hello }) }, SERVE_TIMEOUT_MS)
    .finally(() => count(-1))
  const from = await resolveTransferSource(context, peer, served)
  const reply = hello && opening && { opening: Buffer.from(opening).toString('base64') }
  return { from: { ...from, ...reply }, name, isFolder, warnings, resumes, hasOthers, save }
}

/** Adds the peer's host address and a fallback tunnel port to `served`, ready for a download. @throws CodedError `net.peer_unreachable` */
export async function resolveTransferSource(
  { rpc, transport, tunnels }: FilesContext,
  peer: PeerId,
  served: ServedTreeAccess,
): Promise<TransferSource> {
  const link = peer === transport.self ? { remoteAddress: LOOPBACK } : transport.linkOf(peer)
  if (link === undefined) throw rpc.buildUnreachableError(peer)
  const tunnelPort = peer === transport.self ? undefined : await tunnels.portTo(peer)
  return { ...served, hosts: link.remoteAddress === undefined ? [] : [link.remoteAddress], tunnelPort }
}

/** Notifies the peer that a served tree is no longer needed. Errors are ignored, because the peer eventually deletes the tree anyway. */
export function releaseFiles(context: FilesContext, peer: PeerId, tree: TreeRequest): void {
  releaseFilesAndWait(context, peer, tree).catch(() => undefined)
}

/** Like `releaseFiles`, but waits for the answer. @throws CodedError of that node, `net.*` */
export async function releaseFilesAndWait(
  { rpc }: FilesContext,
  peer: PeerId,
  tree: TreeRequest,
): Promise<void> {
  await rpc.request(
    peer,
    RELEASE_FILE_TREE,
    tree,
    tree.kind === 'held' && !tree.isHome ? SERVE_TIMEOUT_MS : RELEASE_TIMEOUT_MS,
  )
}

/** Whether the error is transient, so that a retry can succeed. */
export function isTransientTransferError({ code }: CodedError): boolean {
  return isNetworkError({ code }) || code === 'files.process_lost' || code === 'node.stopping'
}

export function unlessForgotten(thrown: unknown): undefined {
  if (toCodedError(thrown).code !== 'files.forgotten') throw thrown
  return undefined
}
