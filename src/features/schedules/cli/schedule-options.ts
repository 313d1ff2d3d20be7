/** The settings of a schedule, as options of `populi schedule add` and as keys of `mesh.toml`. */

import type { Command } from 'commander'
import { CodedError, LIMITS } from '../../../base/index.ts'
import { durationKind } from '../../../base/values/index.ts'
import {
  addHardwareOptions,
  addRetriesOption,
  addSecretOption,
  type Cli,
  type CliIo,
  durationOption,
  envOption,
  kindOptionOf,
  optionOf,
  refuseOlderNode,
  requestOf,
  type WorkOptions,
} from '../../../cli/index.ts'
import type { GivenSchedule } from '../spec.ts'

/** A missed nightly run can catch up during the following day. */
const LATE_MS_DEFAULT = 86_400_000

export interface ScheduleOptions extends WorkOptions {
  readonly cron: string
  readonly zone?: string
  readonly late?: number
  readonly retries?: number
  readonly absolutePaths?: boolean
}

export function scheduleOf(io: CliIo, options: ScheduleOptions, words: readonly string[]): GivenSchedule {
  const { argv, env, cwd, on, demand, timeoutMs } = requestOf(io, options, words)
  const { cron, zone = zoneHere(), late: lateMs = LATE_MS_DEFAULT, retries } = options
  const secrets = options.secret?.length
    ? Object.fromEntries(options.secret.map((name) => [name, 'store']))
    : undefined
  return { argv, env, ...(secrets && { secrets }), cwd, on, demand, timeoutMs, cron, zone, lateMs, retries }
}

/** @throws CodedError `control.older_node` */
export function refuseScheduleForOlderNode(cli: Cli, { demand, secrets }: GivenSchedule): Promise<void> {
  return refuseOlderNode(
    cli,
    { '--image': demand?.resources?.image, '--secret': secrets, ...kindOptionOf(demand) },
    '0.3',
  )
}

export function addScheduleOptions(command: Command): Command {
  command
    .requiredOption(
      '--cron <pattern>',
      "minute, hour, day, month and weekday as in a crontab, such as '30 2 * * *' or @daily; a sixth field in front means seconds",
    )
    .option(
      '--zone <zone>',
      'time zone of the pattern, such as Europe/Berlin (default: that of this machine)',
    )
    .option(
      '--late <duration>',
      'make up for the newest missed time if it is not older than this; 0 never does (default: 24h)',
      optionOf('--late', durationKind({ minMs: 0, maxMs: LIMITS.scheduleLateMsMax })),
    )
    .option('--on <node>', 'run the command only on this node (default: the best one at the time)')
    .option('--env <name=value>', 'set an environment variable for the command; can be repeated', envOption)
    .option(
      '--cwd <folder>',
      'working directory on the node that runs the command (default: the home folder there)',
    )
    .option(
      '--absolute-paths',
      'allow absolute paths without --on, because every machine has them (default: only named paths, and those of the system)',
    )
    .option(
      '--timeout <duration>',
      'end a run after this time',
      durationOption('--timeout', LIMITS.commandTimeoutMsMax),
    )
  addSecretOption(command, 'the machine of --on')
  return addHardwareOptions(addRetriesOption(command))
}

function zoneHere(): string {
  // There is no name when `TZ` has rules of its own.
  const zone: string | undefined = Intl.DateTimeFormat().resolvedOptions().timeZone
  if (zone !== undefined && zone !== 'Etc/Unknown') return zone
  throw new CodedError('input.invalid', {
    field: '--zone',
    got: '',
    accepts: 'a time zone such as Europe/Berlin, because that of this machine has no name',
  })
}
