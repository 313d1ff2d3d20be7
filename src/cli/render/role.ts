import type { Role } from '../../base/index.ts'
import type { StatusView } from '../../node/control/index.ts'
import { moment } from './time.ts'

/** The role of a machine, and until when it belongs to the mesh. */
export interface RoleWithExpiry {
  readonly role: Role
  readonly untilUnixMs?: number | undefined
}

/** Such as `worker until 2026-12-27 08:00 UTC`. */
export const formatRoleWithExpiry = ({ role, untilUnixMs }: RoleWithExpiry): string =>
  `${role}${formatExpirySuffix(untilUnixMs)}`

/** Such as ` until 2026-12-27 08:00 UTC`; empty if there is no expiry. */
export const formatExpirySuffix = (untilUnixMs: number | undefined): string =>
  untilUnixMs === undefined ? '' : ` until ${moment(untilUnixMs)}`

/** Such as `as a worker`. */
export const formatAsRolePhrase = (role: Role): string => `as ${role === 'admin' ? 'an' : 'a'} ${role}`

/** Whether the machine has the default membership: the admin role with no expiry. */
export const isPermanentAdmin = ({ role, untilUnixMs }: RoleWithExpiry): boolean =>
  role === 'admin' && untilUnixMs === undefined

/** Says whether this machine runs tasks for other machines and can use them. Shown by `up` and `status`. */
export function describeRemoteExecution({
  remoteExecute,
  role,
}: Pick<StatusView, 'remoteExecute' | 'role'>): string {
  const { enabled, reason } = remoteExecute
  if (enabled) return 'on: this machine runs tasks of your other machines'
  if (reason === 'worker_runs_no_commands')
    return `this machine ${role === 'worker' ? '' : 'can use your other machines, and '}runs no commands, because it is a Mac`
  if (role === 'submitter')
    return 'this machine can use your other machines, and runs nothing, because its role is submitter'
  if (role === 'worker')
    return 'off: this machine could only run tasks of your other machines, and does not; to change this, use `populi lend on`'
  if (reason === 'worker_refuses_remote')
    return 'this machine can use your other machines, but runs nothing for them; to change this, use `populi lend on`'
  return 'off: this machine neither gives tasks to other machines nor runs theirs; `populi switch` says why'
}
