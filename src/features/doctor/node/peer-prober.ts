import { networkInterfaces } from 'node:os'
import { type BootMs, type Clock, checkLimit, LIMITS, type PeerId } from '../../../base/index.ts'
import type { MemberView } from '../../../membership/index.ts'
import type { PeerConnectionInfo, PeerProbeResult, probePeerAddresses } from '../../../net/index.ts'
import { EMPTY_OBJECT_SCHEMA, peerRequest, type Rpc } from '../../../node/peers/index.ts'
import { ADMIN, ALL } from '../../../node/roles/index.ts'
import {
  type MachineDiagnostics,
  machineDiagnosticsSchema,
  type ReverseProbeView,
  reverseProbeSchema,
} from '../spec.ts'

const CALL_BACK = peerRequest('doctor.call_back', {
  roles: ALL,
  input: EMPTY_OBJECT_SCHEMA,
  output: reverseProbeSchema,
})
const MACHINE = peerRequest('doctor.machine', {
  roles: ADMIN,
  input: EMPTY_OBJECT_SCHEMA,
  output: machineDiagnosticsSchema,
})

interface CallBacksInit {
  readonly rpc: Pick<Rpc, 'handle' | 'request'>
  readonly clock: Clock
  readonly member: (peer: PeerId) => MemberView | undefined
  readonly addressesOf: (peer: PeerId) => readonly string[]
  readonly linkOf: (peer: PeerId) => PeerConnectionInfo | undefined
  readonly tryPeer: typeof probePeerAddresses
  /** The firewall and Tailscale settings that can block incoming connections. */
  readonly barriers: () => Promise<Pick<ReverseProbeView, 'firewall' | 'tailscale'>>
  readonly machine: () => Promise<MachineDiagnostics>
}

interface Called {
  readonly at: BootMs
  readonly answer: Promise<ReverseProbeView>
}

export class TwoWayPeerProber {
  private readonly init: CallBacksInit
  /** The latest reverse probe for each peer that recently asked this node to connect back. A repeated request gets the same result. */
  private readonly called = new Map<PeerId, Called>()
  private running = 0

  constructor(init: CallBacksInit) {
    this.init = init
    init.rpc.handle(CALL_BACK, (_, from) => this.serve(from))
    init.rpc.handle(MACHINE, () => init.machine())
  }

  /** Probes the peer's last known addresses, because the peer may not have sent its record since its last start. */
  tryMember(peer: PeerId): Promise<readonly PeerProbeResult[]> {
    return this.try(peer, this.init.addressesOf(peer))
  }

  /** Asks the peer to probe this node's addresses. @throws CodedError as `Rpc.request` */
  ask(peer: PeerId): Promise<ReverseProbeView> {
    return this.init.rpc.request(peer, CALL_BACK, {}, LIMITS.callBackMsMax)
  }

  /** @throws CodedError as `Rpc.request` */
  askMachine(peer: PeerId): Promise<MachineDiagnostics> {
    return this.init.rpc.request(peer, MACHINE, {}, LIMITS.callBackMsMax)
  }

  private try(peer: PeerId, addresses: readonly string[]): Promise<readonly PeerProbeResult[]> {
    const { linkOf, tryPeer } = this.init
    return tryPeer(peer, addresses.slice(0, LIMITS.addressesMax), linkOf(peer))
  }

  private serve(from: PeerId): Promise<ReverseProbeView> {
    const now = this.init.clock.now()
    for (const [peer, { at }] of this.called)
      if (now - at >= LIMITS.callBackEveryMsMin) this.called.delete(peer)
    const last = this.called.get(from)
    if (last !== undefined) return last.answer
    checkLimit('the number of call-backs', this.running + 1, LIMITS.callBacksAtOnceMax)
    const answer = this.callBack(from)
    this.called.set(from, { at: now, answer })
    return answer
  }

  private async callBack(from: PeerId): Promise<ReverseProbeView> {
    this.running += 1
    try {
      const addresses = this.init.member(from)?.record?.addresses ?? []
      const [trials, barriers] = await Promise.all([this.try(from, addresses), this.init.barriers()])
      return { trials, ...barriers, macs: localMacAddresses() }
    } finally {
      this.running -= 1
    }
  }
}

export function localMacAddresses(): readonly string[] {
  const macs = Object.values(networkInterfaces()).flatMap((infos = []) => infos.map(({ mac }) => mac))
  return [...new Set(macs)].filter((mac) => /[^0:]/.test(mac)).slice(0, LIMITS.interfacesMax)
}
