import type { SwitchChange, SwitchesView, SwitchName } from '../../node/control/index.ts'
import type { TextColourizer } from './paint.ts'
import { type Column, renderTable } from './table.ts'
import { joinWithAnd, printable } from './text.ts'
import { formatMilliseconds } from './time.ts'

const WHILE_OFF: Readonly<Record<SwitchName, string>> = {
  remote: 'this machine neither uses other machines nor works for them',
  scoring: 'a task goes to the suitable machine with the fewest tasks',
  clients: 'older clients cannot use the HTTP interface of this machine',
  join: 'older clients cannot join or send heartbeats here',
  mesh: 'this machine has no connection to the others, and they do not have its vote',
}

const WHILE_ON: Readonly<Record<SwitchName, string>> = {
  remote: 'this machine may use other machines, and work for them after `populi lend on`',
  scoring: 'a task goes to the suitable machine with the best score',
  clients: 'older clients can use the HTTP interface of this machine',
  join: 'older clients can join and send heartbeats here',
  mesh: 'this machine connects to the others',
}

/** Renders each non-empty text on its own line. */
export const joinPrintableLines = (...texts: readonly (string | false | undefined)[]): string =>
  texts.map((text) => (text ? `${printable(text)}\n` : '')).join('')

export function renderSwitchesTable(switches: SwitchesView['switches'], paint: TextColourizer): string {
  const columns: readonly Column<(typeof switches)[number]>[] = [
    { title: 'SWITCH', cell: ({ name }) => name },
    { title: 'STATE', cell: ({ on }) => (on ? 'on' : 'off'), colour: ({ on }) => (on ? 'green' : 'yellow') },
    { title: 'EFFECT', cell: ({ name, on }) => (on ? WHILE_ON : WHILE_OFF)[name] },
  ]
  const off = switches.filter(({ on }) => !on)
  const causes = off.map(({ name, because }) => `\`${name}\` is off, because ${joinWithAnd(because)}.`)
  const how = off.length > 0 && '`populi switch NAME on` turns a switch on, unless a setting keeps it off.'
  return renderTable(columns, switches, { paint, width: undefined }) + joinPrintableLines(...causes, how)
}

export function describeSwitchChange(
  { name, on, now, everywhere }: SwitchChange,
  { switches, told, isOffEverywhere, nodeRuns }: SwitchesView & { readonly nodeRuns: boolean },
): string {
  const because = switches.find((one) => one.name === name)?.because ?? []
  const afterOn = because.length === 0 ? 'is on' : `stays off, because ${joinWithAnd(because)}`
  const tasks = now
    ? 'Remote tasks that run are being ended.'
    : 'Remote tasks that run may finish; --now ends them.'
  return joinPrintableLines(
    `The switch \`${name}\` ${on ? afterOn : `is off: ${WHILE_OFF[name]}`}.`,
    !nodeRuns && 'The node is not running, so this counts from its next start.',
    ...(told === undefined ? [] : toldLines(told, on)),
    name === 'remote' && !on && nodeRuns && tasks,
    name === 'remote' &&
      on &&
      isOffEverywhere &&
      'The other machines are still ordered off, and so are new ones. To end that: populi switch remote on --everywhere',
    !on && `To turn it on again: populi switch ${name} on${everywhere ? ' --everywhere' : ''}`,
  )
}

function toldLines({ machines, tookMs }: NonNullable<SwitchesView['told']>, on: boolean): readonly string[] {
  const obeyed = machines.filter(({ outcome }) => outcome === 'obeyed').map(({ node }) => node)
  const done = on
    ? `The order is lifted on ${joinWithAnd(obeyed)}. A switch that was turned off on a machine itself stays off.`
    : `It is off on ${joinWithAnd(obeyed)} as well, after ${formatMilliseconds(tookMs)}.`
  const others = machines.flatMap(({ node, outcome, error }) => {
    if (outcome === 'away') return [`${node} is away, and will follow when it is back.`]
    return outcome === 'failed' ? [`${node} has not confirmed: ${error}.`] : []
  })
  return obeyed.length === 0 ? others : [done, ...others]
}
