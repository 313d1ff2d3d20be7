/** Notifies the service manager of the node's state (ready, stopping, failed) and sends watchdog pings. Does nothing without `NOTIFY_SOCKET`. */
import { LIMITS, toCodedError } from '../../base/index.ts'
import type { StartedNodeHandle } from '../deps.ts'

/** Pings per watchdog timeout. There are several, so that one late ping does not get the node killed. */
const PINGS_PER_SPAN = 3

interface Manager {
  tell(fields: Readonly<Record<string, string | number>>): void
}

/**
 * Starts a node and reports its state to the service manager. Removes the manager's variables from `env`, so that functions in this
 * process and child processes cannot report on the node's behalf.
 * @param open connects to the address in `NOTIFY_SOCKET`.
 */
export async function startSupervisedNode(
  start: () => Promise<StartedNodeHandle>,
  env: Record<string, string | undefined>,
  open: (path: string) => Promise<Manager> = openSocket,
): Promise<StartedNodeHandle> {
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
      // The unit's own stop timeout is too short for a task's `--grace`, and stays so for a node that hangs.
      manager.tell({ STOPPING: 1, EXTEND_TIMEOUT_USEC: LIMITS.serviceStopMsMax * 1000 })
      return node.stop()
    }
    return { ready: node.ready, stopped: node.stopped, stop }
  } catch (thrown) {
    fail(thrown)
    throw thrown
  }
}

async function openSocket(path: string): Promise<Manager> {
  const { SystemdNotifySocket } = await import('../../os/native/index.ts')
  return new SystemdNotifySocket(path)
}
