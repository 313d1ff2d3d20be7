/** What a node warns its owner of, for `populi status` in one text, and for `populi doctor` with a code and a remedy. */
import type { NodeId, PeerId } from '../../base/index.ts'
import type { DoctorView } from '../../features/doctor/spec.ts'
import type { Listening } from '../listening.ts'
import type { MeshNode } from '../mesh/mesh-node.ts'

type Warning = DoctorView['warnings'][number] & {
  /** Whole sentences that say what to do. */
  readonly text: string
}

export function warningsOf(
  node: Pick<MeshNode, 'disks' | 'features' | 'orders'>,
  listening: Pick<Listening, 'warnings'>,
): readonly Warning[] {
  const unheard = listening
    .warnings()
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
