/**
 * macOS lets a program listen on a loopback address while another one holds the port on all addresses, and then gives the newcomer
 * the local connections (nodejs/node#26274). Linux refuses that.
 */
import { LIMITS } from '../../base/index.ts'
import { isMacos } from './programs.ts'

/** Call this before listening. @throws an error with the code EADDRINUSE, as `listen` does on Linux. */
export async function refusePortShadowing(host: string, port: number): Promise<void> {
  if (!isMacos() || port === 0 || !/^(127\.|::1$|localhost$)/.test(host)) return
  const socket = process
    .getBuiltinModule('node:net')
    .connect({ host, port, timeout: LIMITS.macosProgramMsMax })
  const isHeld = await new Promise<boolean>((resolve) => {
    // A closed loopback port refuses at once, so a timeout means a server with a full backlog.
    socket.on('connect', () => resolve(true)).on('timeout', () => resolve(true))
    socket.on('error', () => resolve(false))
  })
  socket.destroy()
  if (isHeld) throw Object.assign(new Error(`${host}:${port} is in use`), { code: 'EADDRINUSE' })
}
