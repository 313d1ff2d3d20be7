/** `populi up --on` and `--peer-address` while the node runs. */
import { CodedError } from '../../base/index.ts'
import type { ConfigFlags } from '../../node/config/index.ts'
import type { AllowView } from '../../node/control/index.ts'
import type { Cli } from '../command.ts'
import { listed, printable } from '../render/text.ts'

/** @returns false when the flags ask for something else, or no node runs. @throws CodedError `input.invalid`, `config.*`, `control.older_node` */
export async function allowOnRunningNode(cli: Cli, flags: ConfigFlags): Promise<boolean> {
  const { peerOn, memberAddresses, ...others } = flags
  if ((peerOn ?? memberAddresses) === undefined || Object.keys(others).length > 0) return false
  const status = await cli.client.status().catch(() => undefined)
  if (status === undefined) return false
  const request = { on: String(peerOn ?? ''), addresses: String(memberAddresses ?? '') }
  const allowed = await cli.client.allow(request).catch((thrown: unknown) => {
    if (!(thrown instanceof CodedError) || thrown.code !== 'wire.unknown_type') throw thrown
    throw new CodedError('control.older_node', {
      version: status.version,
      options: '--on and --peer-address',
    })
  })
  // A script that starts the node with its usual flags expects an error when one runs already.
  if (!allowed.isChanged && !cli.io.stdout.isTerminal) return false
  await cli.answer({ event: 'allowed', ...allowed }, () => textOf(status.nodeId, request.on !== '', allowed))
  return true
}

function textOf(node: string, hasInterfaces: boolean, { on, addresses, isKept }: AllowView): string {
  const where = on.length === 0 ? 'all its interfaces' : listed(on)
  return [
    ...(hasInterfaces ? [`Your other machines may reach ${node} on ${where}.`] : []),
    ...addresses.map((entry) => `${node} dials ${entry.replace('=', ' at ')}.`),
    ...(isKept
      ? []
      : [
          'The node was started with flags or variables that overrule populi.toml, so change those before its next start.',
        ]),
  ]
    .map((line) => `${printable(line)}\n`)
    .join('')
}
