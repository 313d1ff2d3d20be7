/** The settings of a schedule, as options of `populi schedule add` and as keys of `mesh.toml`. */

import type { Command } from 'commander'
import { invalidInput, LIMITS } from '../../../base/index.ts'
import { durationKind } from '../../../base/values/index.ts'
import {
  addTaskFlags,
  buildRunRequest,
  type Cli,
  createOptionParser,
  parseScheduleEnvOption,
  type TaskFlags,
} from '../../../cli/index.ts'
import { optionName, type TaskOption } from '../../../node/task-options/index.ts'
import type { ScheduleInput } from '../spec.ts'

/** The default of `--late`: 24 hours, so that a missed nightly run can still start during the following day. */
const LATE_MS_DEFAULT = 86_400_000

export interface ScheduleOptions extends TaskFlags {
  readonly cron: string
  readonly zone?: string
  readonly late?: number
  readonly absolutePaths?: boolean
}

export function buildScheduleFromOptions(
  cli: Pick<Cli, 'io' | 'taskOptions'>,
  options: ScheduleOptions,
  words: readonly string[],
): ScheduleInput {
  const { argv, env, cwd, on, demand, timeoutMs, retries } = buildRunRequest(cli, options, words)
  const { cron, zone = zoneHere(), late: lateMs = LATE_MS_DEFAULT } = options
  const secrets = options.secret?.length
    ? Object.fromEntries(options.secret.map((name) => [name, 'store']))
    : undefined
  return { argv, env, ...(secrets && { secrets }), cwd, on, demand, timeoutMs, cron, zone, lateMs, retries }
}

/** Overrides for the task options whose help text or parsing is different for a schedule. */
const OVERRIDES: Readonly<Record<string, Partial<TaskOption>>> = {
  on: { help: 'run the command only on this node (default: the best one at the time)' },
  env: {
    flag: '--env <name=value>',
    help: 'set an environment variable for the command; can be repeated',
    parse: parseScheduleEnvOption,
  },
  secret: {
    help: 'set this variable to the value that `populi secret set` has stored on the machine of --on; can be repeated',
  },
  restart: {
    help: 'with `never`, a run that a reboot or the loss of its machine interrupts fails instead of starting again',
    choices: ['never'],
  },
  timeout: { help: 'end a run after this time' },
}

export function addScheduleOptions({ taskOptions }: Pick<Cli, 'taskOptions'>, command: Command): Command {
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
      createOptionParser('--late', durationKind({ minMs: 0, maxMs: LIMITS.scheduleLateMsMax })),
    )
    .option(
      '--absolute-paths',
      'allow absolute paths without --on, because every machine has them (default: only named paths, and those of the system)',
    )

  const table = taskOptions.map((option) => ({ ...option, ...OVERRIDES[optionName(option)] }))
  return addTaskFlags({ taskOptions: table }, command, 'schedule')
}

function zoneHere(): string {
  // The zone has no name when `TZ` contains custom rules.
  const zone: string | undefined = Intl.DateTimeFormat().resolvedOptions().timeZone
  if (zone !== undefined && zone !== 'Etc/Unknown') return zone
  throw invalidInput(
    '--zone',
    '',
    'a time zone such as Europe/Berlin, because that of this machine has no name',
  )
}
