import type { Command } from 'commander'
import { CodedError, LIMITS, notice, present } from '../../../base/index.ts'
import { formatLocalTime as moment } from '../../../base/values/index.ts'
import {
  addCommand,
  addParentCommand,
  type Cli,
  type CliFeature,
  type CommandMetadata,
  type CompletionSource,
  canPromptUser,
  confirmWithUser,
  EXIT_FAILED,
  exitCodeOfTask,
  integerOptionParser,
  needsShell,
  parseScheduleEnvOption,
  parseTailOption,
  printTaskLogEvent,
  VERBOSE_OPTION,
  warnAboutUnreplacedPaths,
  wrapInShell,
} from '../../../cli/index.ts'
import { ago, printable } from '../../../cli/render/index.ts'
import type { LogRequest } from '../../../node/control/index.ts'
import {
  SCHEDULE_CALLS,
  type ScheduleInput,
  type ScheduleLogRequest,
  type ScheduleRequest,
  type SchedulesView,
  type ScheduleView,
} from '../spec.ts'
import { findScheduleAbsolutePath } from './absolute-paths.ts'
import {
  formatNextRuns,
  formatScheduleRunResult,
  renderSchedule,
  renderSchedules,
  warnOfUndeliveredChange,
} from './render.ts'
import { addScheduleOptions, buildScheduleFromOptions, type ScheduleOptions } from './schedule-options.ts'

const NUMBER_MAX = 2 ** 32

export function addSchedule(cli: Cli, program: Command): void {
  const group = addParentCommand(
    program,
    'schedule',
    'automation',
    'run a command at given times, once in the whole mesh',
  )
  addAdd(cli, group)
  addList(cli, group, 'list')
  addRuns(cli, group)
  addChanges(cli, group)
}

function addAdd(cli: Cli, group: Command): void {
  const command = addCommand<ScheduleOptions & { replace?: boolean }>(cli, group, 'add', {
    summary: 'add a schedule, or with --replace its next version',
    usualOptions: [
      '--cron',
      '--zone',
      '--on',
      '--gpus',
      '--min-vram',
      '--env',
      '--secret',
      '--timeout',
      '--retries',
      '--replace',
    ],
    description:
      'Each due time begins one run, on a machine that lends itself or on this one. Runs of one schedule never overlap. This machine need not be on, as long as most voters are. The command must be installed where it runs; no folder is uploaded. Every admin machine stores the command and the values of --env, so use --secret for tokens.',
    examples: [
      "populi schedule add photos --cron '30 2 * * *' --on attic -- restic backup /srv/photos",
      "populi schedule add report --cron '0 8 * * mon-fri' --zone Europe/Berlin --late 2h -- sh -c 'report | mail me'",
    ],
    run: async (options, [name = '', ...words]) => {
      const settings = buildScheduleFromOptions(cli, options, words)
      refuseWhatWouldFail(settings, options)
      const replaces = options.replace === true
      await ask(cli, { does: 'add', name, settings, replaces }, formatNextRuns)
      await warnAboutUnreplacedPaths(cli, settings)
      if (settings.argv.some((word) => word.includes('\\%')))
        await cli.notices.print(notice('schedule.percent', {}))
    },
  })
    .argument('<name>', 'name of the schedule')
    .argument('[command...]', 'program and its arguments; put -- before them; optional with --image')
    .option('--replace', 'replace the schedule of this name; its last versions are kept')
    .option(...VERBOSE_OPTION)
  addScheduleOptions(cli, command)
}

/** Refuses shell syntax without a shell, and absolute paths without `--on`. Otherwise the mistake would show only in the first run. */
function refuseWhatWouldFail(settings: ScheduleInput, { on, absolutePaths = false }: ScheduleOptions): void {
  if (needsShell(settings.argv))
    throw new CodedError('schedule.needs_shell', { command: wrapInShell(settings.argv) })
  const found = on !== undefined || absolutePaths ? undefined : findScheduleAbsolutePath(settings)
  if (found !== undefined) throw new CodedError('schedule.absolute_path', { what: found.what })
}

export const addSchedules = (cli: Cli, program: Command): void => addList(cli, program, 'schedules')

function addList(cli: Cli, parent: Command, name: string): void {
  const text: CommandMetadata = {
    ...(parent.parent === null ? { group: 'automation' } : { guessedAs: { ls: () => [] } }),
    summary: 'list the schedules of the mesh with their next and last runs',
    examples: [`populi ${name === 'list' ? 'schedule list' : name}`],
  }
  addCommand(cli, parent, name, {
    ...text,
    run: async () => {
      const view = await cli.clientOf(SCHEDULE_CALLS).schedules({ does: 'list' })
      await cli.answer(view, ({ schedules }) => renderSchedules(schedules, cli.display))
      await sayBlockers(cli, view)
    },
  }).option(...VERBOSE_OPTION)
}

const scheduleNames: CompletionSource = async (clientOf) =>
  (await clientOf(SCHEDULE_CALLS).schedules({ does: 'list' })).schedules.map(({ name }) => name)

/** Adds a command whose only argument is the name of a schedule. */
function addNamed<Options>(
  cli: Cli,
  group: Command,
  [verb, summary, example = '']: readonly [string, string, string?],
  action: (name: string, options: Options) => Promise<unknown>,
): Command {
  const examples = [`populi schedule ${verb} photos ${example}`.trim()]
  return addCommand<Options>(cli, group, verb, {
    summary,
    examples,
    values: { name: scheduleNames },
    guessedAs: verb === 'remove' ? { rm: (args) => args, delete: (args) => args } : {},
    run: async (options, [name = '']) => {
      await action(name, options)
    },
  }).argument('<name>', 'name of the schedule, from `populi schedules`')
}

function addRuns(cli: Cli, group: Command): void {
  addNamed(cli, group, ['show', 'show a schedule with its last runs and versions'], (name) =>
    ask(cli, { does: 'show', name }, (one) => renderSchedule(one, cli.display)),
  )
  addNamed<{ follow?: boolean; tail?: LogRequest['tail']; run?: number }>(
    cli,
    group,
    ['logs', 'print the output of the newest run, from the machine that has it', '--tail 20'],
    (name, { follow = false, tail, run }) => printRun(cli, { name, follow, tail, run }),
  )
    .option(
      '--run <number>',
      'an earlier run, from `populi schedule show`',
      integerOptionParser('--run', NUMBER_MAX, 1),
    )
    .option('-f, --follow', 'follow the output until the run has ended')
    .option(
      '--tail <amount>',
      'print only the end of the output: 100 means lines, 64KiB means bytes',
      parseTailOption,
    )
  addNamed<{ follow?: boolean; env?: Record<string, string> }>(
    cli,
    group,
    ['run', 'begin a run now, also while the schedule is paused', '-f --env DAY=2026-12-01'],
    async (name, { follow = false, env = {} }) => {
      const begun = await ask(cli, { does: 'run', name, env }, (one) =>
        follow
          ? ''
          : `${newestRun(one)} has begun. \`populi schedule logs -f ${one.name}\` shows its output.\n`,
      )
      if (follow) await followRun(cli, begun)
    },
  )
    .option(
      '--env <name=value>',
      'set an environment variable for this run; can be repeated',
      parseScheduleEnvOption,
    )
    .option(
      '-f, --follow',
      'print the output and return the exit code of the command; Ctrl-C does not end the run',
    )
  addNamed(cli, group, ['cancel', 'end the unfinished run; later ones take place as usual'], (name) =>
    ask(cli, { does: 'cancel', name }, (one) => `${newestRun(one)} was told to end.\n`),
  )
}

function addChanges(cli: Cli, group: Command): void {
  addNamed(cli, group, ['pause', 'begin no runs until the schedule is resumed'], (name) =>
    ask(cli, { does: 'pause', name }, formatNextRuns),
  )
  addNamed(cli, group, ['resume', 'end a pause; its due times are not made up for'], (name) =>
    ask(cli, { does: 'resume', name }, formatNextRuns),
  )
  addNamed<{ to?: number }>(
    cli,
    group,
    ['rollback', 'make the version before the present one the next version'],
    (name, { to: version }) => ask(cli, { does: 'rollback', name, version }, formatNextRuns),
  ).option(
    '--to <version>',
    'an older version, from `populi schedule show`',
    integerOptionParser('--to', NUMBER_MAX, 1),
  )
  addNamed<{ yes?: boolean }>(
    cli,
    group,
    ['adopt', 'become the author, so that the schedule outlasts its former one'],
    (name, { yes = false }) => adopt(cli, name, yes),
  ).option('--yes', 'do not ask before adopting from a machine that has left or was expelled')
  addNamed(
    cli,
    group,
    ['remove', 'delete a schedule with its versions and its list of runs'],
    async (name) => {
      const { unheardBy } = await cli.clientOf(SCHEDULE_CALLS).schedules({ does: 'remove', name })
      await cli.answer({ name, removed: true, unheardBy }, () => `${printable(name)} was removed.\n`)
      await warnOfUndeliveredChange(cli, name, unheardBy)
    },
  )
}

/** Makes this machine the schedule's author. If the previous author has left the mesh, the user must confirm: that machine may have been stolen. */
async function adopt(cli: Cli, name: string, yes: boolean): Promise<void> {
  const [schedule] = (await cli.clientOf(SCHEDULE_CALLS).schedules({ does: 'show', name })).schedules
  const seen = schedule?.isOrphaned === true ? schedule.version : undefined
  if (schedule?.isOrphaned === true) {
    const text = renderSchedule({ ...schedule, runs: [], olderVersions: [] }, cli.display)
    if (!cli.json) await cli.say(text)
    if (!yes && !canPromptUser(cli))
      throw new CodedError('schedule.unread', { name: schedule.name, author: schedule.author })
    const question = `${printable(schedule.author)} has left the mesh. Run this command in the name of this machine?`
    if (!yes && !(await confirmWithUser(cli, '', question, name))) return
  }
  await ask(cli, { does: 'adopt', name, seen }, formatNextRuns)
}

const newestRun = ({ name, runs }: ScheduleView): string => `Run ${runs[0]?.run} of ${name}`

async function ask(
  cli: Cli,
  request: ScheduleRequest,
  render: (schedule: ScheduleView) => string,
): Promise<ScheduleView> {
  const view = await cli.clientOf(SCHEDULE_CALLS).schedules(request)
  const schedule = present(view.schedules[0], 'the schedule in the answer')
  const { noLeaderSinceUnixMs, unheardBy } = view
  await cli.answer({ ...schedule, noLeaderSinceUnixMs, unheardBy }, render)
  await warnOfUndeliveredChange(cli, schedule.name, unheardBy)
  await cli.notices.print(notice('schedule.doubt', { cause: view.warning }))
  await sayBlockers(cli, view)
  return schedule
}

async function sayBlockers(
  cli: Cli,
  { schedules, noLeaderSinceUnixMs: since }: SchedulesView,
): Promise<void> {
  if (cli.json) return
  if (since !== undefined)
    return cli.tell(
      `this machine has reached no leader since ${moment(since)} (${ago(cli.io.now() - since)}), so it shows what it knew then. Without a majority of the voters, only schedules with --on run, if that machine is awake, and their runs are listed later; \`populi status\` names the voters.`,
    )
  for (const { name, obstacle: blocker, warning } of schedules) {
    if (blocker !== undefined) await cli.tell(`${name} cannot run now: ${blocker}`)
    await cli.notices.print(notice('schedule.doubt', { cause: warning && `${name}: ${warning}` }))
  }
}

const printRun = (cli: Cli, request: ScheduleLogRequest): Promise<void> =>
  cli
    .clientOf(SCHEDULE_CALLS)
    .scheduleLogs(request, (event) => printTaskLogEvent(cli, 'this run', event), cli.untilEnd)

async function followRun(cli: Cli, { name, runs }: ScheduleView): Promise<void> {
  const run = runs.find(({ dueUnixMs }) => dueUnixMs === undefined)?.run
  await printRun(cli, { name, run, follow: true, tail: undefined })
  const { schedules } = await cli.clientOf(SCHEDULE_CALLS).schedules({ does: 'show', name })
  const ended = schedules[0]?.runs.find((one) => one.run === run)
  if (ended === undefined) throw new CodedError('schedule.lacks', { name, what: `run ${run} any more` })
  const { state, node = 'no machine' } = ended
  cli.exitCode = state === 'missed' || state === 'waiting' ? EXIT_FAILED : exitCodeOfTask({ ...ended, state })
  if (cli.json) await cli.answer(ended, () => '')
  else await cli.say(`populi: run ${run} of ${name} on ${node} ${formatScheduleRunResult(ended)}\n`)
}

/** Lists the schedules authored by these machines. Errors are ignored, because they must not fail an expulsion. */
export const listSchedulesByAuthors: NonNullable<CliFeature['endsWith']> = async (cli, authors) => {
  const view = await cli
    .clientOf(SCHEDULE_CALLS)
    .schedules({ does: 'list' })
    .catch(() => undefined)
  const schedules = (view?.schedules ?? [])
    .filter(({ author }) => authors.includes(author))
    .map(({ name }) => name)
  const sentence = (name: string): string =>
    printable(
      `The schedule ${name} stops with its author. To check it and go on with it: \`populi schedule adopt ${name}\``,
    )
  return { fields: { schedules }, text: schedules.map((name) => `${sentence(name)}\n`).join('') }
}

export const listWaitingRuns: NonNullable<CliFeature['waitingRuns']> = async (cli) => {
  const view = await cli
    .clientOf(SCHEDULE_CALLS)
    .schedules({ does: 'list' })
    .catch(() => undefined)
  return (view?.schedules ?? [])
    .filter(({ runs }) => runs[0]?.state === 'waiting')
    .map(({ name, settings, obstacle, placeholderId }) => ({
      name,
      argv: settings?.argv ?? [],
      priority: settings?.demand.priority ?? LIMITS.taskPriorityDefault,
      why: obstacle,
      placeholderId,
    }))
}
