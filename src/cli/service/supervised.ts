/**
 * Tells a service manager how the node is: ready, stopping, failed, and that its event loop still turns. Without
 * `NOTIFY_SOCKET`, nothing happens.
 */
import { toCodedError } from '../../base/index.ts'
import type { CliNode } from '../deps.ts'

/** Pings within the time after which the manager ends a silent node, so that a late one does no harm. */
const PINGS_PER_SPAN = 3

interface Manager {
  tell(fields: Readonly<Record<string, string | number>>): void
}

/**
 * Starts a node and reports about it. The variables of the manager are removed from `env`, because functions in this
 * process and its children must not report in the node's name.
 * @param open connects to the address in `NOTIFY_SOCKET`.
 */
export async function supervised(
  start: () => Promise<CliNode>,
  env: Record<string, string | undefined>,
  open: (path: string) => Promise<Manager> = openSocket,
): Promise<CliNode> {
  const { NOTIFY_SOCKET: path = '', WATCHDOG_USEC: span, WATCHDOG_PID: watched } = env
  for (const name of ['NOTIFY_SOCKET', 'WATCHDOG_USEC', 'WATCHDOG_PID']) delete env[name]
  if (!/^[/@]/.test(path)) return start()
  const manager = await open(path)
  const isWatched = span !== undefined && (watched === undefined || watched === String(process.pid))
  if (isWatched)
    setInterval(() => manager.tell({ WATCHDOG: 1 }), Number(span) / 1000 / PINGS_PER_SPAN).unref()
  const fail = (thrown: unknown): void => {
    const { message, hint } = toCodedError(thrown)
    manager.tell({ STOPPING: 1, STATUS: `${message}; ${hint}` })
  }
  try {
    const node = await start()
    manager.tell({ READY: 1 })
    node.stopped.catch(fail)
    const stop = (): Promise<void> => {
      manager.tell({ STOPPING: 1 })
      return node.stop()
    }
    return { ready: node.ready, stopped: node.stopped, stop }
  } catch (thrown) {
    fail(thrown)
    throw thrown
  }
}

async function openSocket(path: string): Promise<Manager> {
  const { NotifySocket } = await import('../../os/native/index.ts')
  return new NotifySocket(path)
}
