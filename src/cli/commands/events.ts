import type { Command } from 'commander'
import { EVENT_KINDS, type EventKind, LIMITS, type UnixMs, unixMs } from '../../base/index.ts'
import { type EventQuery, type EventStreamItem, toJson } from '../../node/control/index.ts'
import { addCommand, type Cli } from '../command.ts'
import { integerOptionParser, parseEventKindOption, sinceOptionParser } from '../options.ts'
import { renderEvent } from '../render/event.ts'
import { printable } from '../render/text.ts'

/** The default of `--limit`: a screen or two of events. With `--follow`, only a few are listed first, as in `tail -f`. */
const LISTED = 100
const LISTED_BEFORE_FOLLOWING = 10
const KEPT_MAX = 3 * LIMITS.eventsKept
/** One year, which is longer than a node keeps events in practice. */
const SINCE_MS_MAX = 366 * 24 * 3_600_000

export interface EventPeriodOptions {
  readonly since?: number
  readonly limit?: number
}

interface EventsOptions extends EventPeriodOptions {
  readonly follow?: boolean
  readonly kind?: readonly EventKind[]
  readonly node?: string
}

export function addEventsCommand(cli: Cli, program: Command): void {
  const kinds = Object.keys(EVENT_KINDS).join(', ')
  const command = addCommand<EventsOptions>(cli, program, 'events', {
    group: 'inspect',
    summary: 'show the events that this node recorded',
    description:
      'Each event is one line with its time (UTC), its type, the node that it is about, a description, the reason and details. With --json, each event is one object per line. --follow prints new events until the node stops or you press Ctrl-C. docs/reference/events.md lists all types.',
    examples: ['populi events --since 10m', 'populi events --follow --kind member --kind authority --json'],
    run: async (options) => {
      const query = buildEventQuery(cli, options)
      if (options.follow === true)
        await cli.client.followEvents(query, (notice) => tell(cli, notice), cli.untilEnd)
      else await tellAll(cli, query)
    },
  })
    .option('-f, --follow', 'also print new events as they happen')
    .option(
      '--kind <kind>',
      `print only events of this kind (${kinds}); can be repeated`,
      parseEventKindOption,
    )
    .option('--node <node>', 'print only events about this node')
  addSinceAndLimitOptions(cli, command, 'events', `; with --follow ${LISTED_BEFORE_FOLLOWING}`)
}

export function addSinceAndLimitOptions(cli: Cli, command: Command, things: string, otherDefault = ''): void {
  command
    .option(
      '--since <when>',
      `print only ${things} since this time, or of this last period, such as 17:30 or 10m`,
      sinceOptionParser('--since', SINCE_MS_MAX, cli.io),
    )
    .option(
      '--limit <count>',
      `print only this number of the newest ${things} (default: ${LISTED}${otherDefault}; with --since all)`,
      integerOptionParser('--limit', KEPT_MAX),
    )
}

export function buildEventQuery(cli: Cli, { follow, kind, node, since, limit }: EventsOptions): EventQuery {
  const sinceUnixMs: UnixMs | undefined = since === undefined ? undefined : unixMs(cli.io.now() - since)
  const usual = follow === true ? LISTED_BEFORE_FOLLOWING : LISTED
  return {
    kinds: kind ?? [],
    node,
    sinceUnixMs,
    limit: limit ?? (since === undefined ? usual : KEPT_MAX),
  }
}

async function tellAll(cli: Cli, query: EventQuery): Promise<void> {
  const events = await cli.client.events(query)
  for (const event of events) await tell(cli, { type: 'event', event })
  if (events.length > 0 || cli.json) return
  const { node } = query
  // An unknown node name gets a hint instead of an error: it may be a typo, but also a node that has left the mesh.
  await cli.say(
    node === undefined
      ? 'No events match.\n'
      : `No events about ${printable(node)} match; \`populi nodes\` lists the nodes.\n`,
  )
}

async function tell(cli: Cli, notice: EventStreamItem): Promise<void> {
  switch (notice.type) {
    case 'event': {
      const { event } = notice
      return cli.io.stdout.write(
        cli.json ? `${toJson(event)}\n` : `${renderEvent(event, cli.display.paint)}\n`,
      )
    }
    case 'missed':
      if (cli.json) return cli.io.stdout.write(`${toJson({ missed: notice.count })}\n`)
      return cli.tell(
        `${notice.count} events are missing, because they arrived faster than they could be printed`,
      )
  }
}
