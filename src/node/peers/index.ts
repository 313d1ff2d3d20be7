/** node/peers: typed requests and byte streams between two nodes. */
export { peerRequest } from './request.ts'
