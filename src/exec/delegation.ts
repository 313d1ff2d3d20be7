/**
 * Finds out whether systemd has delegated a control group to this process, and prepares it for commands with limits (ADR 0068).
 *
 *   populi.service    delegated; it has no processes, because only such a group can pass controllers on
 *   ├── node          the node and the guardian
 *   └── command-ID    one for each command (`command-group.ts`)
 */

import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import { LIMITS, type LimitBlocker, type Logger } from '../base/index.ts'
import { CGROUPS_FOLDER, controlGroupOf } from '../os/index.ts'

export interface CgroupDelegation {
  /** The folder of the delegated group; `undefined` when there is none. */
  readonly folder: string | undefined
  readonly blockers: readonly LimitBlocker[]
}

export const NO_DELEGATION: CgroupDelegation = { folder: undefined, blockers: ['limits_need_service'] }

/** The system access that `claimDelegatedCgroup` needs. Tests substitute a fake. */
export interface CgroupHost {
  readonly groupsFolder: string
  ownGroup(): string | undefined
  systemctl(args: readonly string[]): Promise<string>
}

const THIS_MACHINE: CgroupHost = {
  groupsFolder: CGROUPS_FOLDER,
  ownGroup: () => controlGroupOf(process.pid),
  systemctl: async (args) =>
    (await promisify(execFile)('systemctl', args, { timeout: LIMITS.delegationAnswerMsMax })).stdout,
}

const CONTROLLERS = ['memory', 'cpu'] as const

/** Call this before the node starts other processes. Never rejects, because a node can work without resource limits. */
export async function claimDelegatedCgroup(
  logger: Logger,
  host: CgroupHost = THIS_MACHINE,
): Promise<CgroupDelegation> {
  if (!existsSync(join(host.groupsFolder, 'cgroup.controllers')))
    return { folder: undefined, blockers: ['limits_need_cgroup_v2'] }
  try {
    const group = host.ownGroup()
    if (group === undefined || !(await isDelegated(group, host))) return NO_DELEGATION
    return prepare(join(host.groupsFolder, group))
  } catch (thrown) {
    logger.warn(
      { reason: thrown instanceof Error ? thrown.message : String(thrown) },
      'the control group of the node cannot be used, so commands with limits cannot run here',
    )
    return NO_DELEGATION
  }
}

/**
 * Asks systemd, because write access does not prove delegation: root can write to every cgroup, and a user to those of all their units.
 * The node must also be the unit's main process; otherwise the cgroup belongs to the program that started it.
 */
async function isDelegated(group: string, host: CgroupHost): Promise<boolean> {
  if (!group.endsWith('.service')) return false
  const manager = /\/user@\d+\.service\//.test(group) ? '--user' : '--system'
  const question = [manager, 'show', '--property=Delegate,MainPID,ControlGroup', '--', basename(group)]
  const lines = (await host.systemctl(question)).split('\n')
  return ['Delegate=yes', `MainPID=${process.pid}`, `ControlGroup=${group}`].every((line) =>
    lines.includes(line),
  )
}

function prepare(folder: string): CgroupDelegation {
  const wordsOf = (file: string): readonly string[] =>
    readFileSync(join(folder, file), 'latin1').match(/\S+/g) ?? []
  const given = CONTROLLERS.filter((name) => wordsOf('cgroup.controllers').includes(name))
  const blockers = CONTROLLERS.flatMap((name) =>
    given.includes(name) ? [] : (`${name}_not_delegated` as const),
  )
  if (given.length === 0) return { folder: undefined, blockers }
  mkdirSync(join(folder, 'node'), { recursive: true })
  for (const pid of wordsOf('cgroup.procs')) writeFileSync(join(folder, 'node', 'cgroup.procs'), pid)
  writeFileSync(join(folder, 'cgroup.subtree_control'), given.map((name) => `+${name}`).join(' '))
  return { folder, blockers }
}
