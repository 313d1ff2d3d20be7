import type { Command } from 'commander'
import { LIMITS } from '../../../base/index.ts'
import { formatDuration as duration } from '../../../base/values/index.ts'
import { addCommand, type Cli, durationOptionParser, sinceOptionParser } from '../../../cli/index.ts'
import { printable } from '../../../cli/render/index.ts'
import { REACTIONS_CALLS } from '../spec.ts'
import { pluralizeCount, renderReactions, renderRuleDryRun, renderRuleWarnings } from './render.ts'

const WEEK_MS = 7 * 24 * 3_600_000

export function addReload(cli: Cli, program: Command): void {
  addCommand(cli, program, 'reload', {
    group: 'automation',
    summary: 'reload the rules, channels and paths of populi.toml',
    description:
      'If the file has a mistake, the old rules stay in force and the error names the line. Other settings count from the next start of the node, and the command lists those that have changed.',
    examples: ['populi reload'],
    run: async () =>
      cli.answer(await cli.clientOf(REACTIONS_CALLS).reactions({ does: 'reload' }), (view) => {
        const { rules, channels, paths = [] } = view
        const named = paths.length === 0 ? '' : `${pluralizeCount(paths.length, 'path')}, `
        return `${named}${pluralizeCount(rules.length, 'rule')} and ${pluralizeCount(channels.length, 'channel')} are in force.\n${renderRuleWarnings(view, cli.display)}`
      }),
  })
}

export function addReactions(cli: Cli, program: Command): void {
  const reactions = addCommand(cli, program, 'reactions', {
    group: 'automation',
    summary: 'show, try and mute the rules that notify you or act on events',
    description:
      'Without a further command, it lists the rules and channels of this machine, with what they have done since the node started. `populi audit` lists each message and action. docs/guides/reactions.md shows how to write rules.',
    examples: ['populi reactions'],
    run: async () =>
      cli.answer(await cli.clientOf(REACTIONS_CALLS).reactions({ does: 'show' }), (view) =>
        renderReactions(view, cli.display),
      ),
  })
  addTestCommands(cli, reactions)
  addMuting(cli, reactions)
}

function addTestCommands(cli: Cli, reactions: Command): void {
  addCommand<{ since?: number }>(cli, reactions, 'test', {
    summary: 'show what the rules would have done with past events',
    description:
      'The command sends and changes nothing. It reads populi.toml as it is now, so you can try a rule before `populi reload`. It uses the events that `populi events` shows on this machine.',
    examples: ['populi reactions test --since 7d'],
    run: async ({ since = WEEK_MS }) =>
      cli.answer(
        await cli.clientOf(REACTIONS_CALLS).replayRules({ sinceUnixMs: cli.io.now() - since }),
        (view) => renderRuleDryRun(view, cli.display),
      ),
  }).option(
    '--since <when>',
    'use the events since this time, or of this last period (default: 7d)',
    sinceOptionParser('--since', LIMITS.ruleSpanMsMax, cli.io),
  )
  addCommand(cli, reactions, 'send', {
    summary: 'send a test message through a channel',
    description:
      'The node reads the channel from populi.toml as it is now, and tries once, even while the rules are muted. If that fails, the command tells why.',
    examples: ['populi reactions send phone', 'populi reactions send phone "The backup is done."'],
    run: async (_, [channel = '', ...words]) => {
      await cli
        .clientOf(REACTIONS_CALLS)
        .reactions({ does: 'send', channel, text: words.join(' ').trim() || undefined })
      await cli.answer(
        { channel, sent: true },
        () => `The channel ${printable(channel)} has taken the message.\n`,
      )
    },
  })
    .argument('<channel>', 'name of a [[notify]] table')
    .argument('[text...]', 'text of the message')
}

function addMuting(cli: Cli, reactions: Command): void {
  const mute = async (forMs: number): Promise<void> => {
    const state = forMs === 0 ? 'not muted' : `muted for ${duration(forMs)}`
    await cli.answer(
      await cli.clientOf(REACTIONS_CALLS).reactions({ does: 'mute', forMs }),
      (view) => `The rules are ${state}.\n${renderRuleWarnings(view, cli.display)}`,
    )
  }
  addCommand(cli, reactions, 'mute', {
    summary: 'mute the rules of all machines for a while',
    description:
      'Events during this time are counted, but only problems that still last are reported afterwards. The command names machines that it could not mute. Only an admin can mute other machines.',
    examples: ['populi reactions mute 8h'],
    run: (_, [span = '1h']) => mute(durationOptionParser('duration', LIMITS.ruleSpanMsMax)(span)),
  }).argument('[duration]', 'how long, such as 30m (default: 1h)')
  addCommand(cli, reactions, 'unmute', {
    summary: 'let muted rules notify and act again',
    examples: ['populi reactions unmute'],
    run: () => mute(0),
  })
}
