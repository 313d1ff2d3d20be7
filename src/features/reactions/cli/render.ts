/** Prints rules, channels, and what the rules would have done with past events. */
import { formatLocalTime as moment } from '../../../base/values/index.ts'
import type { Cli } from '../../../cli/index.ts'
import { type Column, printable, renderFields, renderTable } from '../../../cli/render/index.ts'
import type { ReactionsView, RuleReplayView } from '../spec.ts'

type Display = Cli['display']

const OUTCOMES: Readonly<Record<string, string>> = {
  brief: 'skipped (did not last)',
  laptop: 'skipped (a laptop)',
  cooldown: 'skipped (cooldown)',
  recursion: 'skipped (caused by rules)',
  muted: 'skipped (muted)',
  flood: 'muted the rule',
  elsewhere: 'left to another machine',
}

const FIRST_RULE = `
[[notify]]
type = "desktop"

[[reaction]]
on = ["task:completed", "task:failed"]
ranLongerThan = "5m"
do = { notify = "desktop" }
`

export const pluralizeCount = (count: number, noun: string): string =>
  `${count} ${noun}${count === 1 ? '' : 's'}`

const countsText = (counts: Readonly<Record<string, number>>): string =>
  Object.entries(counts)
    .flatMap(([outcome, count]) => (count === 0 ? [] : [`${count} ${OUTCOMES[outcome] ?? outcome}`]))
    .join(', ') || 'nothing'

export const renderRuleWarnings = ({ warnings }: ReactionsView, { paint }: Display): string =>
  warnings.map((text) => `${paint('yellow', `! ${printable(text)}`)}\n`).join('')

const CHANNELS: readonly Column<ReactionsView['channels'][number]>[] = [
  { title: 'CHANNEL', cell: ({ name }) => name },
  { title: 'TYPE', cell: ({ type }) => type },
  { title: 'WAITING', align: 'right', cell: ({ waiting }) => waiting },
  { title: 'SO FAR', cell: ({ counts }) => countsText(counts) },
]

export function renderReactions(view: ReactionsView, display: Display): string {
  const { rules, channels, others, path, warnings } = view
  const advice =
    channels.length + others.length + warnings.length > 0
      ? '\n'
      : ` To hear when a long task ends, add these lines to ${printable(path)} and run \`populi reload\`:\n${FIRST_RULE}`
  return [
    rules.length === 0 ? `This machine has no rules in force.${advice}` : '',
    ...rules.map(({ name, when, does, counts }) =>
      renderFields(
        [
          ['rule', name, 'bold'],
          ['on', when],
          ['do', does],
          ['so far', countsText(counts)],
        ],
        display,
      ),
    ),
    channels.length === 0 ? '' : renderTable(CHANNELS, channels, display),
    others.length === 0 ? '' : `Other machines with rules: ${printable(others.join(', '))}.\n`,
    renderRuleWarnings(view, display),
  ]
    .filter((part) => part !== '')
    .join('\n')
}

const MATCHES: readonly Column<RuleReplayView['matches'][number]>[] = [
  { title: 'TIME', cell: ({ atUnixMs }) => moment(atUnixMs) },
  { title: 'RULE', cell: ({ rule }) => rule },
  {
    title: 'OUTCOME',
    cell: ({ outcome }) => OUTCOMES[outcome] ?? outcome,
    colour: ({ outcome }) => (outcome === 'fired' ? 'green' : 'dim'),
  },
  { title: 'MESSAGE', cell: ({ text }) => text },
]

export function renderRuleDryRun({ rules, events, matches }: RuleReplayView, display: Display): string {
  const fired = matches.filter(({ outcome }) => outcome === 'fired').length
  const table = matches.length === 0 ? '' : `${renderTable(MATCHES, matches, display)}\n`
  return `${table}${pluralizeCount(rules, 'rule')} would have fired ${pluralizeCount(fired, 'time')} for ${pluralizeCount(events, 'event')} of this machine. Nothing was sent or changed.\n`
}
