import type { Command } from 'commander'
import { CodedError, LIMITS } from '../../base/index.ts'
import { addCommand, type Cli } from '../command.ts'
import { nodeLogPath } from '../detached-node.ts'
import type { CliIo } from '../io.ts'
import { printable } from '../render/text.ts'
import { formatPopuliCommand, printPermissionAdvice } from '../setup/introduction.ts'
import { type NodeReadinessReport, waitUntilReady } from '../setup/readiness.ts'
import { resolveInviteOrWords } from '../setup/typed-words.ts'
import { renderEnrolledNode } from './init.ts'
import { formatLingerAdvice } from './service.ts'

/** The description of `--at`, also for `populi up`. */
export const INVITER_ADDRESS_HELP =
  'address of the machine that shows the three words, if it is not on the same network: HOST or HOST:PORT'

/** The timeout of `--wait-ready`. It allows for catching up with a large Raft log over a slow link. */
const READY_WITHIN_MS = 300_000

interface JoinOptions {
  readonly nodeId?: string
  readonly at?: string
  readonly on?: readonly string[]
  readonly lend?: true
  readonly service?: true
  readonly waitReady?: true
}

export function addJoinCommand(cli: Cli, program: Command): void {
  addCommand<JoinOptions>(cli, program, 'join', {
    group: 'mesh',
    summary: 'join a mesh with an invite or three words',
    description:
      'Both are shown by `populi invite`. With `-` the invite is read from standard input. This is safer, because every user of the machine can see arguments, and the shell keeps them in its history.',
    examples: [
      'populi join tiger maple canoe',
      'populi join -',
      'ssh desk populi invite | populi join - --node-id attic',
      'ssh desk populi invite --like attic | populi join - --on eth0 --lend --service --wait-ready',
    ],
    run: (options, words) => join(cli, options, words.join(' ')), // An invite that was pasted with line breaks arrives as several words.
  })
    .argument(
      '<invite...>',
      'text or three words that `populi invite` printed, or - to read them from standard input',
    )
    .option('--at <address>', INVITER_ADDRESS_HELP)
    .option('--node-id <name>', 'name of this machine in the mesh (default: its host name)')
    .option(
      '--on <interface>',
      'listen on this network interface; can be repeated',
      (name, before: string[] = []) => [...before, name],
    )
    .option('--lend', 'run tasks of the other machines')
    .option('--service', 'install the node as a service, and start it')
    .option(
      '--wait-ready',
      'start the node, and return when it has caught up with the mesh and has run a trial task',
    )
}

async function join(cli: Cli, options: JoinOptions, given: string): Promise<void> {
  const { nodeId, at, on, lend, service, waitReady } = options
  const { dataDir, deps } = cli
  // Check that a service can be installed before the single-use invite is consumed.
  const blocker = service && deps.service.blocker()
  if (blocker) throw blocker
  const invite = await resolveInviteOrWords(cli, given === '-' ? await readInviteFromStdin(cli.io) : given, {
    at,
  })
  // `--on` disables the legacy HTTP routes, as in `populi up`, because they need a secret on non-loopback addresses.
  const settings = { ...(on && { peerOn: on.join(), facadeLegacy: false }), ...(lend && { lend }) }
  const joined = await deps.join({
    dataDir,
    invite,
    nodeId,
    onWait: createJoinRetryReporter(cli),
    ...((on || lend) && { settings }),
  })
  if (service) await cli.say(formatLingerAdvice(cli, await deps.service.install(dataDir)))
  else if (waitReady)
    await deps.startDetached(['up', '--json', '--data-dir', dataDir], nodeLogPath(dataDir), cli.untilEnd)
  const ready = waitReady && (await waitUntilReady(cli, READY_WITHIN_MS))
  await cli.answer(
    { ...joined, ...(ready && { ready }) },
    () => renderEnrolledNode(cli, joined) + (ready ? readyText(ready) : ''),
  )
  if (service || lend) await printPermissionAdvice(cli, lend === true)
  if (cli.json || service) return
  await cli.say(
    waitReady
      ? `The node runs in the background until the next reboot. To keep it running, use ${formatPopuliCommand(cli, 'down')} and ${formatPopuliCommand(cli, 'service', 'install')}.\n`
      : `Start the node with ${formatPopuliCommand(cli, 'up')}.\n`,
  )
}

function readyText({ leader, gpus, lends, hasRunTrial }: NodeReadinessReport): string {
  const trial = hasRunTrial ? 'A trial task has run.' : 'Its role allows no trial task.'
  const lending = lends ? '' : ' It does not lend itself to the others.'
  return `The node is ready (leader: ${leader}, GPUs: ${gpus}). ${trial}${lending}\n`
}

/** Creates a callback that tells the user why joining is being retried. */
export const createJoinRetryReporter =
  (cli: Cli) =>
  ({ message }: CodedError): void =>
    void cli.say(
      `The mesh cannot answer yet: ${printable(message)}. Trying again for up to ${LIMITS.httpWaitMsMax / 60_000} minutes.\n`,
    )

/**
 * Reads standard input up to the end of the first invite. A terminal does not report the end of its input, so the
 * function waits only briefly for more after a complete line.
 */
export async function readInviteFromStdin(io: CliIo): Promise<string> {
  const { findInvitesInText } = await import('../../contract/index.ts')
  let text = ''
  const decoder = new TextDecoder()
  const chunks = io.stdin[Symbol.asyncIterator]()
  while (!findInvitesInText(text).some(({ isWhole }) => isWhole)) {
    const next = chunks.next()
    const isLine = text.trimStart().includes('\n')
    const read = await (isLine ? Promise.race([next, io.pause(LIMITS.inviteRestMsMax)]) : next)
    if (read === undefined || read.done === true) break
    text += decoder.decode(read.value, { stream: true })
    if (text.length > LIMITS.inviteTextCharsMax)
      throw new CodedError('enrol.invite_malformed', { reason: 'it is too long' })
  }
  return text
}
