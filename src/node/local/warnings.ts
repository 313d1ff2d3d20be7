/** A node warning. `populi status` prints `text`; `populi doctor` prints the code and the remedy separately. */
import type { CodedError, NodeId, PeerId } from '../../base/index.ts'
import { kindOfInterface } from '../../os/index.ts'
import type { MeshNode } from '../mesh/mesh-node.ts'

type Warning = Pick<CodedError, 'message' | 'hint'> & {
  readonly code: string
  /** The complete warning in full sentences, including how to fix it. */
  readonly text: string
}

export function listNodeWarnings(
  node: Pick<MeshNode, 'disks' | 'features' | 'orders' | 'membership'>,
  listening: { warnings(): readonly CodedError[] },
): readonly Warning[] {
  const isLaptop = node.membership.members().some(({ self, record }) => self && record?.laptop === true)
  // A laptop on the move is expected to lose its Ethernet or Wi-Fi interface.
  const isExpected = ({ code, details }: CodedError): boolean =>
    isLaptop && code === 'net.interface_absent' && kindOfInterface(String(details['interface'])) !== 'overlay'
  const unheard = listening
    .warnings()
    .filter((warning) => !isExpected(warning))
    .map(({ code, message, hint }) => ({ code, message, hint, text: `${message}; ${hint}` }))
  const nameOf = (peer: PeerId): NodeId | undefined => node.orders.nameOf(peer)
  const disks = node.disks
    .warnings(nameOf)
    .map((warning) => ({ ...warning, text: `${warning.message}. ${warning.hint}` }))
  const outdated = node.features
    .warnings()
    .map(({ code, message, hint }) => ({ code, message, hint, text: message }))
  return [...unheard, ...disks, ...outdated]
}
