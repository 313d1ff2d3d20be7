/** `populi apply`: shows how the mesh differs from a file, and changes it when asked to. */

import { type Cli, sayUnreplaced } from '../../../../cli/index.ts'
import { SCHEDULE_CALLS } from '../../spec.ts'
import { changesFor, isDue, makeChanges } from './changes.ts'
import { type Difference, differenceOf, renderDifference } from './difference.ts'
import type { WantedSchedule } from './read-mesh-file.ts'

export interface ApplyOptions {
  readonly yes?: boolean
  readonly prune?: boolean
}

interface Applied {
  /** The number of schedules that had to change. */
  readonly changes: number
  readonly applied: boolean
  readonly schedules: readonly Difference[]
}

/** Prints the difference for people, before anything changes. The caller prints the result. */
export async function apply(
  cli: Cli,
  wanted: readonly WantedSchedule[],
  { yes = false, prune = false }: ApplyOptions,
): Promise<Applied> {
  const changes = await changesFor(cli.clientOf(SCHEDULE_CALLS), wanted, prune)
  const schedules = changes.map(differenceOf)
  if (!cli.json)
    await cli.io.stdout.write(schedules.map((one) => renderDifference(one, cli.look.paint)).join(''))
  for (const change of changes) {
    if (!('wanted' in change)) continue
    const { name, settings, paused } = change.wanted
    await sayUnreplaced(cli, settings, name)
    if (!cli.json && paused === undefined && change.before?.paused === true)
      await cli.say(`populi: ${name} stays paused; \`paused = false\` in the file resumes it\n`)
  }
  if (yes) await makeChanges(cli, changes)
  return { changes: changes.filter(isDue).length, applied: yes, schedules }
}

export function appliedText({ changes, applied }: Applied): string {
  if (changes === 0) return 'There is nothing to change.\n'
  const counted = changes === 1 ? '1 schedule' : `${changes} schedules`
  if (applied) return `${counted} ${changes === 1 ? 'was' : 'were'} changed.\n`
  return `Nothing was changed. To change ${counted}, repeat the command with --yes.\n`
}
