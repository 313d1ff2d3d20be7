/** Converts a failed start of the libp2p host into a user-facing error. libp2p reports one message for all listen addresses. */
import { CodedError } from '../base/index.ts'
import { describeLibp2pError } from './failure.ts'

const IN_USE = /EADDRINUSE: address already in use (\S+)/
const ABSENT = /EADDRNOTAVAIL: address not available (\S+)/
const FORBIDDEN = /EACCES: permission denied (\S+)/

export function toNetworkStartError(cause: unknown): CodedError {
  const reason = describeLibp2pError(cause)
  const inUse = IN_USE.exec(reason)?.[1]
  if (inUse !== undefined)
    return new CodedError('net.port_in_use', { address: inUse, flag: '--peer-port' }, { cause })
  const absent = ABSENT.exec(reason)?.[1]
  if (absent !== undefined) return new CodedError('net.address_absent', { address: absent }, { cause })
  const forbidden = FORBIDDEN.exec(reason)?.[1]
  if (forbidden !== undefined) {
    const accepts = 'a port that this user may listen on'
    return new CodedError('input.invalid', { field: 'listen address', got: forbidden, accepts }, { cause })
  }
  return new CodedError('internal', { reason: `the peer network did not start: ${reason}` }, { cause })
}
