import type { Command } from 'commander'
import { CodedError, LIMITS } from '../../../base/index.ts'
import { textKind } from '../../../base/values/index.ts'
import {
  addCommand,
  addParentCommand,
  addSwitchScopeOptions,
  type Cli,
  choiceOptionParser,
  createOptionParser,
  integerOptionParser,
  repeatableOptionParser,
  type SwitchScopeOptions,
  setKillSwitch,
} from '../../../cli/index.ts'
import { SESSION_NAME_KIND } from '../../../node/task-options/index.ts'
import {
  type CanaryOptions,
  GATED_FEATURES,
  ROLLOUT_CALLS,
  type RolloutRequest,
  TASK_CHANNELS,
} from '../spec.ts'
import { formatRolloutCheck, formatRolloutStage, formatStageComparison } from './render.ts'

interface StepOptions {
  readonly session?: CanaryOptions['sessions']
  readonly share?: number
  readonly channel?: CanaryOptions['channels']
  readonly anyway?: string
}

export function addRollout(cli: Cli, program: Command): void {
  const rollout = addParentCommand(
    program,
    'rollout',
    'machines',
    'introduce remote work step by step, and take it back',
  )
  for (const add of [addDrill, addCheck, addStart, addNext, addCompare, addBack, addEnd]) add(cli, rollout)
}

function addDrill(cli: Cli, rollout: Command): void {
  addCommand(cli, rollout, 'drill', {
    summary: 'prove that the kill switches of this version work',
    description:
      'The drill starts two nodes on loopback, and does not touch your mesh. For each switch it must count traffic while the switch is on, and none at either end while it is off. It also cancels tasks, kills a worker, and searches the logs for planted secrets. The exit code is 1 if a trial fails.',
    examples: ['populi rollout drill'],
    run: async () => (await import('./drill.ts')).runRolloutDrill(cli),
  })
}

function addCheck(cli: Cli, rollout: Command): void {
  addCommand(cli, rollout, 'check', {
    summary: 'show go, not yet or no-go for each gate, with its evidence',
    values: { feature: GATED_FEATURES },
    description:
      'The evidence comes from the tasks and events of this machine, and from the last drill. The exit code is 0 for go, 5 for not yet and 4 for no-go.',
    examples: ['populi rollout check', 'populi rollout check reactions --json'],
    run: async (_, [named]) => {
      const feature = named === undefined ? undefined : choiceOptionParser('feature', GATED_FEATURES)(named)
      const view = await cli.clientOf(ROLLOUT_CALLS).rollout({ does: 'check', feature })
      if (view.verdict !== 'go') cli.exitCode = new CodedError(`rollout.${view.verdict}`).exitCode
      await cli.answer(view, () => formatRolloutCheck(view, cli.display.paint))
    },
  }).argument('[feature]', `${GATED_FEATURES.join(', ')} (default: remote, and the others that are in use)`)
}

function addStart(cli: Cli, rollout: Command): void {
  const command = addCommand<StepOptions>(cli, rollout, 'start', {
    summary: 'let only some tasks of this machine use the other machines',
    description:
      'All other tasks run here, or fail if they need another machine. During a rollout, the command begins a new stage with these options alone, and counts its evidence from zero.',
    examples: ['populi rollout start --session nightly', 'populi rollout start --share 10 --channel cli'],
    run: (options) => step(cli, { does: 'start', wish: wishOf(options) }),
  })
  stepOptions(command)
}

function addNext(cli: Cli, rollout: Command): void {
  const command = addCommand<StepOptions>(cli, rollout, 'next', {
    summary: 'go on to a wider stage, if every gate of remote work says go',
    description:
      'Without options, the stages are 10 %, 50 % and all of the sessions, then all channels, and then the rollout ends. Sessions and channels that are in stay in.',
    examples: ['populi rollout next', 'populi rollout next --share 25 --anyway "few tasks in the holidays"'],
    run: (options) => step(cli, { does: 'next', wish: wishOf(options), anyway: options.anyway }),
  })
  const reason = textKind(
    `a reason of 1 to ${LIMITS.orderReasonCharsMax} characters`,
    LIMITS.orderReasonCharsMax,
  )
  stepOptions(command).option(
    '--anyway <reason>',
    'go on without a go, and record why',
    createOptionParser('--anyway', reason),
  )
}

function addCompare(cli: Cli, rollout: Command): void {
  const command = addCommand(cli, rollout, 'compare', {
    summary: 'show the statistics of each stage, and of the week before',
    examples: ['populi rollout compare'],
    run: async () => {
      const { stages } = await cli.clientOf(ROLLOUT_CALLS).rollout({ does: 'check' })
      await cli.answer(stages, () => formatStageComparison(stages, cli.display.paint))
    },
  })
  withFeatureArgument(command)
}

function addBack(cli: Cli, rollout: Command): void {
  const command = addCommand<SwitchScopeOptions>(cli, rollout, 'back', {
    summary: 'switch remote work off at once',
    description:
      'With --everywhere, all connected machines follow at once, even without a leader, and the others when they are back.',
    examples: ['populi rollout back', 'populi rollout back --everywhere --now'],
    run: ({ everywhere, now }) => setKillSwitch(cli, { name: 'remote', on: false, everywhere, now }),
  })
  addSwitchScopeOptions(withFeatureArgument(command))
}

function addEnd(cli: Cli, rollout: Command): void {
  withFeatureArgument(
    addCommand(cli, rollout, 'end', {
      summary: 'end the rollout, so that no stage limits the tasks any more',
      examples: ['populi rollout end'],
      run: () => step(cli, { does: 'end' }),
    }),
  )
}

const step = async (cli: Cli, request: RolloutRequest): Promise<void> =>
  cli.answer(await cli.clientOf(ROLLOUT_CALLS).rollout(request), formatRolloutStage)

const wishOf = ({ session = [], share, channel = [] }: StepOptions): CanaryOptions => ({
  sessions: session,
  share,
  channels: channel,
})

/** The argument is accepted because users who ran `check remote` tend to name the feature in the other commands too. */
const withFeatureArgument = (command: Command): Command =>
  command.argument(
    '[feature]',
    'remote, the only feature with stages',
    choiceOptionParser('feature with stages', ['remote']),
  )

const stepOptions = (command: Command): Command =>
  withFeatureArgument(command)
    .option(
      '--session <name>',
      'a session of `populi run --session`; can be repeated',
      repeatableOptionParser(createOptionParser('--session', SESSION_NAME_KIND)),
    )
    .option('--share <percent>', 'this share of all sessions', (text) =>
      integerOptionParser('--share', 100)(text.replace(/\s*%$/, '')),
    )
    .option(
      '--channel <name>',
      'cli for commands, program for a program that embeds the node',
      repeatableOptionParser(choiceOptionParser('--channel', TASK_CHANNELS)),
    )
