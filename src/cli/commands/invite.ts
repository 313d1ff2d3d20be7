import type { Command } from 'commander'
import { isErrorWithCode, LIMITS, quoteForShell, ROLES, type Role } from '../../base/index.ts'
import type { InviteRequest, InviteView } from '../../node/control/index.ts'
import { addCommand, type Cli } from '../command.ts'
import { choiceOptionParser, durationOptionParser } from '../options.ts'
import { formatAsRolePhrase } from '../render/role.ts'
import { printable } from '../render/text.ts'
import { duration } from '../render/time.ts'
import { isLoopbackUrl } from '../setup/introduction.ts'
import { showWordsUntilJoined } from '../setup/shown-words.ts'

export function addInviteCommand(cli: Cli, program: Command): void {
  addCommand<{ ttl?: number; role?: Role; for?: number; like?: string }>(cli, program, 'invite', {
    group: 'mesh',
    summary: 'print an invite that lets one more machine join',
    description:
      'The invite is a secret. It admits one machine, once, until it expires. An `admin` may do everything, a `worker` runs commands of the others, and a `submitter` gives commands to the others. Only the invite is written to standard output, so that it can be piped. On a terminal, the command also shows three words that can be typed instead, and waits until the machine has joined.',
    examples: [
      'populi invite',
      'populi invite --ttl 1h | ssh attic populi join -',
      'populi invite --role worker --for 7d',
      'populi invite --like attic',
    ],
    run: async ({ ttl = 15 * 60_000, role, for: forMs, like }) => {
      const made = await inviteWithRetries(cli, { ttlMs: ttl, role, forMs, like })
      await cli.answer(made, ({ invite }) => `${invite}\n`)
      if (cli.json) return
      const left = duration(Math.round((made.expiresUnixMs - cli.io.now()) / 1000) * 1000)
      await cli.say(
        `This invite admits one machine within ${left}${membership(made.like?.role ?? role, forMs)}. Run \`populi up\` on that machine and paste the invite.\n` +
          `${handedOn(made)}${(made.like?.role ?? role) === 'submitter' ? SUBMITTER_RISK : ''}${reach(made.urls)}\n${unusedOverlays(cli, made.urls)}`,
      )
      const { isStdinTerminal, stdout, stderr } = cli.io
      if (isStdinTerminal && stdout.isTerminal && stderr.isTerminal)
        await showWordsUntilJoined(cli, made.invite)
    },
  })
    .option(
      '--ttl <duration>',
      'how long it is valid (default: 15m)',
      durationOptionParser('--ttl', LIMITS.inviteTtlMsMax),
    )
    .option(
      '--role <role>',
      `what the machine may do: ${ROLES.join(', ')} (default: admin)`,
      choiceOptionParser('--role', ROLES),
    )
    .option('--like <node>', 'hand on the role, fleet role and labels of a present or former machine')
    .option(
      '--for <duration>',
      'how long the machine belongs to the mesh (default: until it leaves or is expelled)',
      durationOptionParser('--for', LIMITS.credentialValidityMs),
    )
}

/** Creates an invite, retrying while the mesh has no leader. Each call waits only seconds, because one long call would look like a hung node. */
async function inviteWithRetries(cli: Cli, request: InviteRequest): Promise<InviteView> {
  for (let tries = 1; ; tries += 1) {
    try {
      return await cli.client.invite(request)
    } catch (thrown) {
      const hasNoLeader = isErrorWithCode(thrown, 'authority.no_leader')
      if (!hasNoLeader || tries === LIMITS.inviteTriesMax) throw thrown
      if (tries === 1)
        await cli.say(`The mesh cannot answer yet: ${thrown.message}. Trying again for up to a minute.\n`)
    }
  }
}

const SUBMITTER_RISK =
  'It will be a guest: machines that lend themselves run its tasks in a sandbox, which can still reach their network. `populi guests` on each of them shows whether it is ready for that.\n'

/** Describes the role and duration that the invite grants, such as `, as a worker and for 7 d`. */
function membership(role: Role | undefined, forMs: number | undefined): string {
  const parts = [...(role ? [formatAsRolePhrase(role)] : []), ...(forMs ? [`for ${duration(forMs)}`] : [])]
  return parts.length === 0 ? '' : `, ${parts.join(' and ')}`
}

function handedOn({ like }: InviteView): string {
  if (like === undefined) return ''
  const role = like.fleetRole === undefined ? 'no fleet role' : `the fleet role ${like.fleetRole}`
  const labels = like.labels.length === 0 ? 'no labels' : `these labels: ${like.labels.join(', ')}`
  return `The machine gets ${role} and ${printable(labels)}.\n`
}

/** Says which URLs the new machine must reach. Warns if all are loopback, which would otherwise be noticed only when joining fails. */
function reach(urls: readonly string[]): string {
  const shown = printable(urls.join(' or '))
  if (!urls.every(isLoopbackUrl)) return `That machine must be able to reach ${shown}.`
  return `Other machines cannot reach ${shown}: run \`populi up --on INTERFACE\` first, then make a new invite.`
}

/** Suggests listening on each unused overlay network, which a machine outside the LAN would need in order to join. */
function unusedOverlays(cli: Cli, urls: readonly string[]): string {
  const hosts = urls.map((url) => new URL(url).hostname.replace(/^\[|\]$/g, ''))
  return cli.io
    .interfaces()
    .filter(({ kind, addresses }) => kind === 'overlay' && !addresses.some((one) => hosts.includes(one)))
    .map(({ name }) => {
      const command = quoteForShell(['populi', 'up', '--on', name, ...cli.meshWords])
      return `To let it join over ${printable(name)}, run \`${printable(command)}\` first, then make a new invite.\n`
    })
    .join('')
}
