/**
 * Detects port conflicts that macOS permits. Unlike Linux, it lets a program listen on a loopback port that another program holds on all
 * addresses, and then sends local connections to the new listener (nodejs/node#26274).
 */
import { LIMITS } from '../../base/index.ts'
import { isMacos } from './programs.ts'

/** On macOS, checks before listening that no other program serves this loopback port. @throws an EADDRINUSE error, as `listen` does on Linux. */
export async function assertPortFreeOnMacos(host: string, port: number): Promise<void> {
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
