/** `populi expel` permanently removes a lost or stolen machine from the mesh. */

import type { Command } from 'commander'
import { invalidInput } from '../../base/index.ts'
import type { ExpulsionPlanView, ExpulsionView } from '../../node/control/index.ts'
import { addCommand, type Cli } from '../command.ts'
import { confirmWithUser } from '../confirm.ts'
import { describeTakeoverOutcome, describeTakeoverPlan } from '../render/takeover.ts'
import { joinWithAnd, printable } from '../render/text.ts'
import { ago, duration } from '../render/time.ts'

export function addExpelCommand(cli: Cli, program: Command): void {
  addCommand<{ readonly yes?: boolean }>(cli, program, 'expel', {
    group: 'machines',
    summary: 'take a lost or stolen machine out of the mesh for good',
    description:
      'All other machines close their connections to it and take nothing from it any more: no tasks, orders, invites or connections to their ports and files. Machines that are off hear of it when they meet another one. It takes effect at once where it is typed, and cannot be taken back: the machine can only join again with a new key. If more than half of the votes are lost with it, another machine takes over the leases. Before it acts, the command shows what the machine could do, and asks.',
    examples: ['populi expel attic', 'populi expel attic gadget --yes'],
    run: async ({ yes = false }, nodes) => {
      const plan = await cli.client.expulsionPlan({ nodes })
      const own = plan.machines.find(({ self }) => self)
      if (own !== undefined)
        throw invalidInput(
          'machine',
          own.node,
          'another machine than this one; `populi leave` takes this one out of the mesh',
        )
      const machines = plan.machines.map(({ node }) => node)
      const names = joinWithAnd(machines)
      const ends = await Promise.all(
        cli.features.flatMap((feature) => feature.endsWith?.(cli, machines) ?? []),
      )
      const endsText = ends.map(({ text }) => text).join('')
      const text = planText(plan, cli.io.now()) + endsText
      if (!yes && !(await confirmWithUser(cli, text, `Expel ${names} for good?`, names))) return
      const outcome = await cli.client.expel({ nodes })
      const answer: object = Object.assign({}, outcome, ...ends.map(({ fields }) => fields))
      await cli.answer(answer, () => outcomeText(outcome, cli.io.now()) + endsText)
    },
  })
    .argument('<nodes...>', 'as `populi nodes` lists them')
    .option('--yes', 'do not ask')
}

const lines = (parts: readonly (string | false)[]): string =>
  parts.flatMap((part) => (part === false ? [] : [`${part}\n`])).join('')

function planText({ machines, newcomers, returning, ...votes }: ExpulsionPlanView, now: number): string {
  const names = machines.map(({ node }) => node)
  const recent = newcomers.map(({ node, atUnixMs }) => `${node} (${ago(now - atUnixMs)})`)
  return lines([
    ...machines.map(machineText),
    recent.length > 0 &&
      `These machines joined in the last days: ${joinWithAnd(recent)}. If one of them is not yours, expel it as well.`,
    returning.length > 0 && returningText(returning, 'will belong', names),
    describeTakeoverPlan(votes, names, now),
  ])
}

function machineText(machine: ExpulsionPlanView['machines'][number]): string {
  const { node, isOut, isAdmin, isVoter, lastSeenAgoMs, lastAddress } = machine
  if (isOut) return `${node} is expelled already. The command repeats it in the name of this machine.`
  const powers = [
    'run tasks on machines that lend and read their files',
    ...(isAdmin ? ['give orders', 'invite machines'] : []),
    ...(isVoter ? ['vote about leases'] : []),
  ]
  const where = lastAddress === undefined ? '' : ` at ${printable(lastAddress)}`
  const seen =
    lastSeenAgoMs === undefined
      ? 'This machine has not seen it since it started.'
      : `It was last seen ${lastSeenAgoMs < 1000 ? 'just now' : ago(lastSeenAgoMs)}${where}.`
  return `${node} can ${joinWithAnd(powers)}. ${seen}`
}

function outcomeText(outcome: ExpulsionView, now: number): string {
  const { expelled, confirmed, silent, outdated, tasks, invites, leasesEndInMs, orders, returning } = outcome
  const names = joinWithAnd(expelled)
  return lines([
    `${names} ${are(expelled)} out.${confirmed.length === 0 ? '' : ` ${joinWithAnd(confirmed)} confirmed it.`}`,
    silent.length > 0 &&
      `${joinWithAnd(silent)} did not answer. A machine that was off hears of it when it meets one that knows it.`,
    outdated.length > 0 &&
      `${joinWithAnd(outdated)} cannot hear of it until all machines run the same version; \`populi nodes\` shows which to upgrade.`,
    tasks > 0 && `Tasks of ${names} that were running on this machine and end now: ${tasks}.`,
    invites > 0 && `Open invites that are void: ${invites}.`,
    leasesEndInMs > 0 &&
      `Tasks that ran on ${names} can run elsewhere in ${duration(Math.ceil(leasesEndInMs / 1000) * 1000)} at the latest.`,
    orders.length > 0 &&
      `Orders of ${names} that do not count any more: ${joinWithAnd(orders.map(({ node, field }) => `${field} of ${node}`))}.`,
    returning.length > 0 && returningText(returning, 'belong', expelled),
    repeatText(outcome),
    describeTakeoverOutcome(outcome, expelled, now),
    `Left for you: remove ${names} from your overlay network, such as Tailscale. Change VOX_MESH_TOKEN if you use it, and the passwords and SSH keys that ${names} may know.`,
  ])
}

function repeatText({ isHeard, repeatOn, expelled }: ExpulsionView): string | false {
  if (isHeard) return false
  const names = joinWithAnd(expelled)
  return `If ${names} had expelled this machine before, the others do not listen to it. Then run \`populi expel ${expelled.join(' ')}\` on ${repeatOn ?? 'each of your other machines'}, too.`
}

const returningText = (returning: readonly string[], verb: string, expelled: readonly string[]): string =>
  `${joinWithAnd(returning)} ${verb} to the mesh again, because only ${joinWithAnd(expelled)} had expelled ${returning.length === 1 ? 'it' : 'them'}. To keep ${returning.length === 1 ? 'it' : 'them'} out, run \`populi expel ${[...expelled, ...returning].join(' ')}\`.`

const are = (names: readonly string[]): string => (names.length === 1 ? 'is' : 'are')
