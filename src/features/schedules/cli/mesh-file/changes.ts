/** Finds what differs between the schedules of a mesh and those of a file, and makes them equal. */

import { CodedError, LIMITS, present } from '../../../../base/index.ts'
import type { Cli } from '../../../../cli/index.ts'
import type { Client } from '../../../../node/control/index.ts'
import { SCHEDULE_CALLS, type SchedulePlanView, type SchedulesView, type ScheduleView } from '../../spec.ts'
import { unheardText } from '../render.ts'
import type { WantedSchedule } from './read-mesh-file.ts'

/** One schedule of the file, of the mesh, or of both. `keep`: the file does not have it, and it stays. */
export type Change =
  | { readonly action: 'remove' | 'keep'; readonly name: string }
  | {
      readonly action: 'add' | 'change' | 'none'
      readonly name: string
      readonly wanted: WantedSchedule
      readonly before: ScheduleView | undefined
      readonly plan: SchedulePlanView
    }

/** Changes nothing. Removals come first, so that a renamed schedule never runs under both names. */
export async function changesFor(
  client: Client<typeof SCHEDULE_CALLS>,
  schedules: readonly WantedSchedule[],
  prunes: boolean,
): Promise<readonly Change[]> {
  const existing = await client.schedules({ does: 'list' })
  if (existing.noLeaderSinceUnixMs !== undefined) throw new CodedError('authority.no_leader')
  const inFile: Change[] = []
  for (const wanted of schedules) inFile.push(await changeFor(client, wanted))
  const others = existing.schedules.filter(({ name }) => !inFile.some((one) => one.name === name))
  const [got, max] = [inFile.length + (prunes ? 0 : others.length), LIMITS.schedulesMax]
  if (got > max) throw new CodedError('limit.exceeded', { what: 'the number of schedules', got, max })
  return [...others.map(({ name }): Change => ({ action: prunes ? 'remove' : 'keep', name })), ...inFile]
}

async function changeFor(client: Client<typeof SCHEDULE_CALLS>, wanted: WantedSchedule): Promise<Change> {
  const { name, settings, paused, section } = wanted
  const view = await client.schedules({ does: 'plan', name, settings }).catch((thrown: unknown) => {
    if (!(thrown instanceof CodedError) || thrown.httpStatus >= 500) throw thrown
    const where = thrown.code === 'task.no_such_node' ? section.where('on') : section.where()
    throw CodedError.fromShape({ ...thrown.toShape(), message: `${where}: ${thrown.message}` })
  })
  const [before] = view.schedules
  const facts = { wanted, before, plan: present(view.plan, 'the plan that was asked for') }
  if (before === undefined) return { action: 'add', name, ...facts }
  const isEqual = facts.plan.effect === 'none' && (paused ?? before.paused) === before.paused
  return { action: isEqual ? 'none' : 'change', name: before.name, ...facts }
}

export const isDue = ({ action }: Change): boolean => action !== 'none' && action !== 'keep'

/** Stops at the first error, which then says how far it came. */
export async function makeChanges(cli: Cli, changes: readonly Change[]): Promise<void> {
  const due = changes.filter(isDue)
  for (const [made, change] of due.entries()) {
    const unheardBy = await make(cli.clientOf(SCHEDULE_CALLS), change).catch((thrown: unknown) => {
      if (!(thrown instanceof CodedError)) throw thrown
      const message = `stopped at ${change.name}, after ${made} of ${due.length} changes: ${thrown.message}`
      throw CodedError.fromShape({
        code: thrown.code,
        message,
        hint: `${thrown.hint}; then repeat this command`,
      })
    })
    if (unheardBy !== undefined && !cli.json)
      await cli.say(`populi: ${unheardText(change.name, unheardBy)}\n`)
  }
}

/** @returns the machine that has not heard of the change. */
async function make(client: Client<typeof SCHEDULE_CALLS>, change: Change): Promise<string | undefined> {
  const { name } = change
  if (!('wanted' in change)) return (await client.schedules({ does: 'remove', name })).unheardBy
  const { settings, paused } = change.wanted
  const { before, plan } = change
  let view: SchedulesView | undefined
  if (plan.effect !== 'none')
    view = await client.schedules({
      does: 'add',
      name,
      settings,
      replaces: before !== undefined,
      pauses: paused,
    })
  if (before !== undefined && paused === !before.paused)
    view = await client.schedules({ does: paused ? 'pause' : 'resume', name })
  return view?.unheardBy
}
