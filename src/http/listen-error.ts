import { CodedError } from '../base/index.ts'

/** The error for a listener that could not be opened. @param flags the CLI flags to suggest: `port` if the port is in use, `any` otherwise. */
export function toListenError(
  cause: unknown,
  address: string,
  flags: { readonly port: string; readonly any: string },
): CodedError {
  const code = cause instanceof Error && 'code' in cause ? String(cause.code) : String(cause)
  if (code === 'EADDRINUSE') {
    return new CodedError('net.port_in_use', { address, flag: flags.port }, { cause })
  }
  if (code === 'EADDRNOTAVAIL') {
    return new CodedError('net.address_absent', { address }, { cause })
  }
  return new CodedError('net.cannot_listen', { address, reason: code, flag: flags.any }, { cause })
}
