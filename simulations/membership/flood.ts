/**
 * Gossip as `src/net/host.ts` configures gossipsub. The author sends a message to all its connections (`floodPublish`).
 * A member that receives it for the first time forwards it to its mesh, which has about three of its connections and is
 * symmetric. Every copy costs bytes, including those that arrive late.
 *
 * Lazy gossip (IHAVE/IWANT) is not simulated. It would recover a lost message within one or two seconds. Here a message
 * that is lost on all paths stays lost until anti-entropy, which is harsher than reality.
 */
import type { PeerId, Random } from '../../src/base/index.ts'
import type { GossipMessage } from '../../src/membership/index.ts'
import type { EventHeap } from './event-heap.ts'
import { GOSSIP, MESH } from './event-kinds.ts'
import type { Links } from './links.ts'

export interface Broadcast {
  readonly author: number
  readonly authorPeer: PeerId
  readonly message: GossipMessage
  readonly bytes: number
  /** By member: the time when the first copy on its way arrives. */
  readonly firstMs: Float64Array
  readonly isSeen: Uint8Array
}

/** D, Dlo and Dhi of gossipsub. */
const MESH_DEGREE = 3
const MESH_DEGREE_MIN = 2
const MESH_DEGREE_MAX = 6
/** Interval at which gossipsub checks its mesh. */
const HEARTBEAT_MS = 1000

interface FloodInit {
  readonly nodes: number
  readonly heap: EventHeap
  readonly links: Links
  readonly random: Random
  readonly onCopy: (from: number, bytes: number) => void
}

export class Flood {
  private readonly init: FloodInit
  /** By member: its connections, and those to which it forwards messages. */
  private readonly connected: number[][]
  private readonly mesh: number[][]
  private readonly pollsSoon: Uint8Array

  constructor(init: FloodInit) {
    this.init = init
    this.connected = Array.from({ length: init.nodes }, () => [])
    this.mesh = Array.from({ length: init.nodes }, () => [])
    this.pollsSoon = new Uint8Array(init.nodes)
  }

  publish(author: number, authorPeer: PeerId, message: GossipMessage, bytes: number): void {
    const { nodes } = this.init
    const broadcast: Broadcast = {
      author,
      authorPeer,
      message,
      bytes,
      firstMs: new Float64Array(nodes).fill(Number.POSITIVE_INFINITY),
      isSeen: new Uint8Array(nodes),
    }
    broadcast.isSeen[author] = 1
    for (const peer of this.connected[author] as number[]) this.copy(author, peer, broadcast)
  }

  /** @returns whether the message is new to `node`, which then forwards it. */
  arrived(relay: number, node: number, broadcast: Broadcast): boolean {
    if (broadcast.isSeen[node] === 1) return false
    broadcast.isSeen[node] = 1
    for (const peer of this.mesh[node] as number[])
      if (peer !== relay && peer !== broadcast.author) this.copy(node, peer, broadcast)
    return true
  }

  endChanged(node: number, peer: number, isOpen: boolean): void {
    const connected = this.connected[node] as number[]
    if (isOpen) connected.push(peer)
    else {
      remove(connected, peer)
      remove(this.mesh[node] as number[], peer)
      remove(this.mesh[peer] as number[], node)
      this.pollSoon(peer)
    }
    this.pollSoon(node)
  }

  /** Gossipsub's heartbeat, which adds members to a mesh that is too small. */
  poll(node: number): void {
    this.pollsSoon[node] = 0
    const mesh = this.mesh[node] as number[]
    if (mesh.length >= MESH_DEGREE_MIN) return
    const { random, links } = this.init
    const candidates = (this.connected[node] as number[]).filter(
      (peer) =>
        !mesh.includes(peer) &&
        (this.mesh[peer] as number[]).length < MESH_DEGREE_MAX &&
        links.connectionOf(peer, node) !== 0,
    )
    while (mesh.length < MESH_DEGREE && candidates.length > 0) {
      const [peer] = candidates.splice(random.integer(0, candidates.length - 1), 1) as [number]
      mesh.push(peer)
      ;(this.mesh[peer] as number[]).push(node)
    }
  }

  private pollSoon(node: number): void {
    if (this.pollsSoon[node] === 1 || (this.mesh[node] as number[]).length >= MESH_DEGREE_MIN) return
    this.pollsSoon[node] = 1
    const { heap, random } = this.init
    heap.at(heap.now + random.float() * HEARTBEAT_MS, MESH, node, 0, 0)
  }

  /** Sends one copy. A copy that arrives after another one costs bytes but is not processed. */
  private copy(from: number, to: number, broadcast: Broadcast): void {
    const { heap, links, onCopy } = this.init
    const connection = links.connectionOf(from, to)
    if (connection === 0) return
    onCopy(from, broadcast.bytes)
    const atMs = links.arrivalMs(from, to)
    if (atMs < 0 || atMs >= (broadcast.firstMs[to] as number)) return
    broadcast.firstMs[to] = atMs
    heap.at(atMs, GOSSIP, from, to, connection, broadcast)
  }
}

function remove(list: number[], value: number): void {
  const at = list.indexOf(value)
  if (at >= 0) list.splice(at, 1)
}
