/** Parses the output of `systemctl show` for a node's unit. */
import type { ServiceView } from './service-manager.ts'

const PROPERTIES = [
  'ActiveState',
  'SubState',
  'Result',
  'ExecMainStatus',
  'MainPID',
  'NRestarts',
  'StatusText',
  'StateChangeTimestamp',
  'UnitFileState',
] as const

/** The `systemctl` arguments whose output `parseUnitState` parses. */
export const SYSTEMCTL_SHOW_ARGS = ['show', `--property=${PROPERTIES.join(',')}`]

type UnitState = Pick<ServiceView, 'state' | 'pid' | 'sinceUnixMs' | 'restarts' | 'failure'> & {
  readonly isEnabled: boolean
}

const STATES: Readonly<Record<string, ServiceView['state']>> = {
  active: 'running',
  reloading: 'running',
  activating: 'starting',
  deactivating: 'stopping',
  failed: 'failed',
}

/** @param text lines of `NAME=VALUE`, with times in UTC. */
export function parseUnitState(text: string): UnitState {
  const found = new Map(
    text.split('\n').map((line) => [line.slice(0, line.indexOf('=')), line.slice(line.indexOf('=') + 1)]),
  )
  const read = (name: (typeof PROPERTIES)[number]): string => found.get(name) ?? ''
  // While it waits to restart a unit, systemd reports the unit as `activating`.
  const isWaiting = read('SubState').startsWith('auto-restart')
  const state = isWaiting ? 'restarting' : (STATES[read('ActiveState')] ?? 'stopped')
  const hasFailed = state === 'failed' || state === 'restarting'
  const [, day, time] = / (\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d) UTC$/.exec(read('StateChangeTimestamp')) ?? []
  return {
    state,
    pid: Number(read('MainPID')) || undefined,
    sinceUnixMs: day === undefined ? undefined : Date.parse(`${day}T${time}Z`),
    restarts: Number(read('NRestarts')),
    // The node reports its error as the status text before it ends (`supervised.ts`).
    failure: hasFailed ? read('StatusText') || endOf(read('Result'), read('ExecMainStatus')) : undefined,
    isEnabled: read('UnitFileState') === 'enabled',
  }
}

function endOf(result: string, status: string): string {
  switch (result) {
    case 'exit-code':
      return `it ended with exit code ${status}`
    case 'signal':
    case 'core-dump':
      return `signal ${status} ended it`
    case 'watchdog':
      return 'it did not respond, so systemd ended it'
    case 'timeout':
      return 'it took too long to start or to stop'
    case 'oom-kill':
      return 'the machine had no memory left'
    default:
      return `systemd reports "${result}"`
  }
}
