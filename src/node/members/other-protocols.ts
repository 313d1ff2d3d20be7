/** The machines whose last greeting named another protocol (ADR 0156). Persisted, so that they are also named while they are off. */
import { z } from 'zod'
import { CodedError, encode, type Logger, type PeerId, PROTOCOL_NUMBER } from '../../base/index.ts'
import type { Greeting } from '../../net/index.ts'
import { loadSavedItems, type MetaStore } from '../../store/index.ts'
import type { Transport } from '../transport/ports.ts'
import type { MemberRegistry } from './member-registry.ts'

const KEY = 'other-protocols'
const itemSchema = z.tuple([z.string(), z.object({ protocol: z.int(), version: z.string().optional() })])

interface OtherProtocolsInit {
  readonly meta: MetaStore
  readonly transport: Pick<Transport, 'self' | 'onGreeting'>
  readonly registry: Pick<MemberRegistry, 'isAdmitted' | 'nameOf'>
  readonly logger: Logger
  readonly ownVersion: () => string
  readonly onChanged: () => void
}

export class OtherProtocolTable {
  private readonly init: OtherProtocolsInit
  /** The roster bounds the size of this map. */
  private readonly greetings: Map<string, Greeting>

  constructor(init: OtherProtocolsInit) {
    const { meta, transport, registry, logger } = init
    this.init = init
    const saved = loadSavedItems(meta, KEY, itemSchema, 'greeting of a machine', logger)
    this.greetings = new Map(
      saved.filter(
        ([peer, { protocol }]) => protocol !== PROTOCOL_NUMBER && registry.isAdmitted(peer as PeerId),
      ),
    )
    transport.onGreeting?.((peer, greeting) => this.learn(peer, greeting))
  }

  greetingOf(peer: PeerId): Greeting | undefined {
    return this.greetings.get(peer)
  }

  /** Names the peer with its version, and the machine to upgrade. */
  find(peer: PeerId): CodedError | undefined {
    const greeting = this.greetingOf(peer)
    if (greeting === undefined) return undefined
    const { transport, registry, ownVersion } = this.init
    const node = registry.nameOf(peer)
    const self = registry.nameOf(transport.self)
    const { protocol, version = `of protocol ${protocol}` } = greeting
    const own = ownVersion()
    const step = protocol < PROTOCOL_NUMBER ? { older: node, wanted: own } : { older: self, wanted: version }
    return new CodedError('net.other_protocol', { node, version, self, own, ...step })
  }

  describe(peer: PeerId): string | undefined {
    const found = this.find(peer)
    return found && `${found.message}; ${found.hint}`
  }

  /** Called when the peer has proved to speak this node's protocol. */
  forget(peer: PeerId): void {
    if (this.greetings.delete(peer)) this.changed()
  }

  private learn(peer: PeerId, greeting: Greeting): void {
    const known = this.greetingOf(peer)
    if (greeting.protocol === PROTOCOL_NUMBER) this.forget(peer)
    else if (known?.protocol !== greeting.protocol || known.version !== greeting.version) {
      this.greetings.set(peer, greeting)
      this.init.logger.warn({ peer, err: this.find(peer) }, 'a machine speaks another protocol')
      this.changed()
    }
  }

  private changed(): void {
    const { meta, logger, onChanged } = this.init
    meta
      .put(KEY, encode([...this.greetings]))
      .catch((error: unknown) => logger.warn({ err: error }, 'the greetings could not be saved'))
    onChanged()
  }
}
