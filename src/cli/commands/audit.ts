import type { Command } from 'commander'
import { addCommand, type Cli } from '../command.ts'
import { type Column, renderTable } from '../render/table.ts'
import { moment } from '../render/time.ts'
import { addSinceAndLimitOptions, buildEventQuery, type EventPeriodOptions } from './events.ts'

interface Entry {
  readonly atUnixMs: number
  readonly who: string
  readonly action: string
  readonly subject: string
  /** `done`, or the code of the error. */
  readonly outcome: string
}

export function addAuditCommand(cli: Cli, program: Command): void {
  const command = addCommand<EventPeriodOptions>(cli, program, 'audit', {
    group: 'inspect',
    summary: 'show who changed what through this node',
    description:
      'Each line is one change, the oldest first. The outcome is "done" or the code of an error. To follow new changes, use `populi events --follow --kind control`.',
    examples: ['populi audit', 'populi audit --since 7d --json'],
    run: async (period) => {
      const events = await cli.client.events(buildEventQuery(cli, { ...period, kind: ['control'] }))
      const entries = events.map(({ atUnixMs, reason, detail: { who, action, subject } }) => ({
        atUnixMs,
        who: `${who}`,
        action: `${action}`,
        subject: `${subject}`,
        outcome: reason ?? 'done',
      }))
      await cli.answer(entries, () =>
        entries.length === 0 ? 'No changes are recorded.\n' : renderTable(COLUMNS, entries, cli.display),
      )
    },
  })
  addSinceAndLimitOptions(cli, command, 'changes')
}

const COLUMNS: readonly Column<Entry>[] = [
  { title: 'TIME', cell: ({ atUnixMs }) => moment(atUnixMs) },
  { title: 'WHO', cell: ({ who }) => who },
  { title: 'ACTION', cell: ({ action }) => action },
  { title: 'OUTCOME', cell: ({ outcome }) => outcome },
  { title: 'SUBJECT', cell: ({ subject }) => subject || undefined },
]
