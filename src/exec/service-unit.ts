/**
 * The systemd service whose main process is the node. systemd kills all that is left in a service when its main process ends, so each
 * guardian runs in a scope beside it (systemd.scope(5), ADR 0102).
 */

import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { basename } from 'node:path'
import { promisify } from 'node:util'
import { LIMITS, type Logger } from '../base/index.ts'
import { CGROUPS_FOLDER, controlGroupOf } from '../os/index.ts'

/** The access to systemd and its control groups. Tests substitute a fake. */
export interface CgroupHost {
  readonly groupsFolder: string
  ownGroup(): string | undefined
  systemctl(args: readonly string[]): Promise<string>
}

export const THIS_MACHINE: CgroupHost = {
  groupsFolder: CGROUPS_FOLDER,
  ownGroup: () => controlGroupOf(process.pid),
  systemctl: async (args) =>
    (await promisify(execFile)('systemctl', args, { timeout: LIMITS.delegationAnswerMsMax })).stdout,
}

export interface ServiceUnit {
  readonly manager: '--user' | '--system'
  readonly name: string
  readonly group: string
  readonly properties: ReadonlyMap<string, string>
}

export const SCOPE_PREFIX = 'populi-tasks-'

/** Settings with which an owner restricts the service, and which would not hold in a scope. */
const RESTRICTIONS = [
  ...['MemoryMax', 'MemoryHigh', 'MemorySwapMax', 'MemoryLimit', 'AllowedCPUs', 'AllowedMemoryNodes'],
  ...['CPUQuotaPerSecUSec', 'CPUWeight', 'IOWeight', 'IOReadBandwidthMax', 'IOWriteBandwidthMax'],
  ...['IPAddressDeny', 'RestrictNetworkInterfaces', 'DevicePolicy', 'DeviceAllow', 'PrivateTmp'],
]
/** The ways in which `systemctl show` prints a restriction that is not set. */
const UNSET = ['', 'infinity', '[not set]', 'auto', 'no', '~']

/** `undefined` unless the node is the main process, because the unit otherwise belongs to the program that started the node. Never rejects. */
export async function findServiceUnit(logger: Logger, host = THIS_MACHINE): Promise<ServiceUnit | undefined> {
  try {
    const group = host.ownGroup()
    if (!group?.endsWith('.service')) return undefined
    const manager = /\/user@\d+\.service\//.test(group) ? '--user' : '--system'
    const name = basename(group)
    const asked = ['Delegate', 'MainPID', 'ControlGroup', 'Slice', 'TasksMax', ...RESTRICTIONS]
    const text = await host.systemctl([manager, 'show', `--property=${asked.join()}`, '--', name])
    const properties = new Map(
      Array.from(text.matchAll(/^(\w+)=(.*)$/gm), ([, key = '', value = '']) => [key, value]),
    )
    const isOwn =
      properties.get('MainPID') === String(process.pid) && properties.get('ControlGroup') === group
    return isOwn ? { manager, name, group, properties } : undefined
  } catch (thrown) {
    logger.warn(
      { reason: String(thrown) },
      'systemd does not answer, so commands get no limits, and end with the node',
    )
    return undefined
  }
}

/** The name of a setting of the service that commands would escape in a scope. */
export const findRestriction = ({ properties }: ServiceUnit): string | undefined =>
  RESTRICTIONS.find((key) => !UNSET.includes(properties.get(key) ?? ''))

/** @returns the name of a new scope, and the command that enters it and then executes its further arguments. */
export function planScope({ manager, name: service, properties }: ServiceUnit): {
  name: string
  prefix: readonly string[]
} {
  const name = `${SCOPE_PREFIX}${randomBytes(4).toString('hex')}.scope`
  const settings = [
    // Units stop in reverse order, so at a shutdown the node ends its tasks and reports them first.
    `Before=${service}`,
    `TasksMax=${properties.get('TasksMax')}`,
    // With delegation, an OOM kill of one command also does not stop the scope.
    'Delegate=cpu memory',
  ]
  const prefix = [
    ...['systemd-run', manager, '--scope', '--quiet', '--collect', '--no-ask-password', `--unit=${name}`],
    ...[`--slice=${properties.get('Slice')}`, '--description=Populi Mesh tasks'],
    ...settings.map((setting) => `--property=${setting}`),
    '--',
  ]
  return { name, prefix }
}

/**
 * Asks systemd whether the service is being restarted or stopped, since it sends SIGTERM for both.
 * Returns true if systemd does not answer. That is safe: the guardian ends its commands when it sees the service stopped.
 */
export function isServiceRestarting({ manager, name }: ServiceUnit, host = THIS_MACHINE): Promise<boolean> {
  return host.systemctl([manager, 'list-jobs', '--no-legend', '--full', '--', name]).then(
    (jobs) => /\srestart\s/.test(jobs),
    () => true,
  )
}

export const SHOW_STOP_STATE = ['show', '--property=SubState,Result,Restart,Job']

/** A node that has given up with an error does not count as stopped, because its owner may repair it. */
export function showsStoppedService(shown: string): boolean {
  const has = (line: string): boolean => new RegExp(`^${line}$`, 'm').test(shown)
  // systemd restarts a node that was killed, unless that happened during a stop.
  const wasKilledInStop =
    has('SubState=failed') && has('Restart=always') && has('Result=(signal|core-dump|timeout|watchdog)')
  return (has('SubState=dead') || wasKilledInStop) && !has('Job=[1-9].*')
}
