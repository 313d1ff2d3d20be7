import type { StatusView } from '../../node/control/index.ts'

/** What this machine does for the others, as `up` and `status` show it. */
export function remoteText({ remoteExecute, role }: Pick<StatusView, 'remoteExecute' | 'role'>): string {
  const { enabled, reason } = remoteExecute
  if (enabled) return 'on: this machine runs tasks of your other machines'
  if (role === 'submitter')
    return 'this machine can use your other machines, and runs nothing, because its role is submitter'
  if (role === 'worker')
    return 'off: this machine could only run tasks of your other machines, and does not; to change this, use `populi lend on`'
  if (reason === 'worker_refuses_remote')
    return 'this machine can use your other machines, but runs nothing for them; to change this, use `populi lend on`'
  return 'off: this machine neither gives tasks to other machines nor runs theirs; `populi switch` says why'
}
