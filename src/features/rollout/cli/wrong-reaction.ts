import type { Command } from 'commander'
import { LIMITS } from '../../../base/index.ts'
import { formatLocalTime as moment } from '../../../base/values/index.ts'
import { addCommand, type Cli, integerOptionParser } from '../../../cli/index.ts'
import { type Column, renderTable } from '../../../cli/render/index.ts'
import { findWrongReactionIds, isRuleActionAuditEntry, ROLLOUT_CALLS } from '../spec.ts'

const REACTIONS_SHOWN = 50

interface Reaction {
  readonly id: number
  readonly atUnixMs: number
  readonly isWrong: boolean
  readonly what: string
}

const COLUMNS: readonly Column<Reaction>[] = [
  { title: 'ID', cell: ({ id }) => id, align: 'right' },
  { title: 'TIME', cell: ({ atUnixMs }) => moment(atUnixMs) },
  { title: 'MARK', cell: ({ isWrong }) => (isWrong ? 'wrong' : undefined) },
  { title: 'REACTION', cell: ({ what }) => what },
]

export function addMarkWrongCommand(cli: Cli, program: Command): void {
  const reactions = program.commands.find((command) => command.name() === 'reactions')
  if (reactions === undefined) return
  addCommand(cli, reactions, 'wrong', {
    summary: 'mark a message or action of a rule as a mistake',
    values: { id: [] },
    description:
      'Without an id, the command lists the newest reactions of this machine. `populi rollout check reactions` counts the marks.',
    examples: ['populi reactions wrong', 'populi reactions wrong 4711'],
    run: async (_, [typed]) => {
      if (typed === undefined) return list(cli)
      const id = integerOptionParser('id', Number.MAX_SAFE_INTEGER)(typed)
      await cli.clientOf(ROLLOUT_CALLS).rollout({ does: 'wrong', id })
      await cli.answer({ id, isWrong: true }, () => `Reaction ${id} is marked as wrong.\n`)
    },
  }).argument('[id]', 'as this command lists it')
}

async function list(cli: Cli): Promise<void> {
  const entries = await cli.client.events({
    kinds: ['control'],
    node: undefined,
    sinceUnixMs: undefined,
    limit: LIMITS.eventsKept,
  })
  const wrong = findWrongReactionIds(entries)
  const newest = entries
    .filter(isRuleActionAuditEntry)
    .slice(-REACTIONS_SHOWN)
    .map(({ sequence: id, atUnixMs, detail: { who, action, subject } }) => ({
      id,
      atUnixMs,
      isWrong: wrong.has(id),
      what: `${who}: ${action} ${subject}`,
    }))
  await cli.answer(newest, () =>
    newest.length === 0 ? 'No rule has reacted yet.\n' : renderTable(COLUMNS, newest, cli.display),
  )
}
