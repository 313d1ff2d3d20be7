/** node/peers: typed requests and byte streams between two nodes. */

export { firstBytes, ignoreFailures, join, reset } from './connect-ends.ts'
export { EMPTY, json, NO_FIELDS, type PeerRequest, peerErrorSchema, peerRequest } from './request.ts'
export { Rpc } from './rpc.ts'
export {
  ANSWERS,
  connectStream,
  HEADER_CHARS,
  refuseStream,
  type StreamKind,
  StreamRouter,
} from './stream-router.ts'
