/** node/peers: typed requests and byte streams between two nodes. */

export { ignoreStreamErrors, readFirstBytes, resetConnection, spliceConnections } from './connect-ends.ts'
export {
  EMPTY_BODY,
  EMPTY_OBJECT_SCHEMA,
  jsonBodyCodec,
  type PeerRequest,
  peerErrorSchema,
  peerRequest,
} from './request.ts'
export { Rpc } from './rpc.ts'
export {
  refuseStream,
  STREAM_HEADER_CHARS,
  STREAM_STATUS,
  type StreamKind,
  StreamRouter,
  spliceToLoopbackPort,
} from './stream-router.ts'
