/** The last known labels, fleet role and GPU kinds of each machine. Persisted, because they are needed while the machine is offline. */
import { z } from 'zod'
import {
  CodedError,
  encode,
  GPU_KINDS,
  type GpuKind,
  invalidInput,
  type Logger,
  type PeerId,
  present,
  type Role,
} from '../../base/index.ts'
import { findMatchingName } from '../../base/values/index.ts'
import type { NodeRecord } from '../../membership/index.ts'
import { loadSavedItems, type MetaStore } from '../../store/index.ts'
import { type MachineTraits, machineTraitsSchema } from '../identity/index.ts'
import type { MemberRegistry } from './member-registry.ts'

const KEY = 'traits'
const savedSchema = machineTraitsSchema.extend({ gpuKinds: z.array(z.enum(GPU_KINDS)).readonly().optional() })

export class MachineTraitStore {
  private readonly meta: MetaStore
  private readonly roster: MemberRegistry
  private readonly logger: Logger
  /** Traits by peer id. The roster bounds the size of this map. */
  private readonly known: Map<string, z.output<typeof savedSchema>>

  constructor(meta: MetaStore, roster: MemberRegistry, logger: Logger) {
    this.meta = meta
    this.roster = roster
    this.logger = logger
    const saved = loadSavedItems(meta, KEY, z.tuple([z.string(), savedSchema]), 'labels of a machine', logger)
    this.known = new Map(saved.filter(([peer]) => roster.isKnown(peer as PeerId)))
  }

  learn(
    peer: PeerId,
    { capabilities, fleet_role: fleetRole }: NodeRecord,
    gpuKinds = this.gpuKindsOf(peer),
  ): void {
    const { data } = savedSchema.safeParse({
      gpuKinds,
      labels: capabilities.labels ?? [],
      fleetRole: fleetRole ?? undefined,
    })
    if (data === undefined || JSON.stringify(data) === JSON.stringify(this.known.get(peer))) return
    this.known.set(peer, data)
    this.meta
      .put(KEY, encode([...this.known]))
      .catch((error: unknown) =>
        this.logger.warn({ err: error }, 'the labels of the machines could not be saved'),
      )
  }

  /** The machine's last known GPU kinds, or `undefined` if this node has never received its record. */
  gpuKindsOf(peer: PeerId): readonly GpuKind[] | undefined {
    return this.known.get(peer)?.gpuKinds
  }

  /** Looks up a machine's role and traits by name, even if it has left or was expelled. @throws CodedError `input.invalid`, `enrol.never_seen` */
  of(typed: string): { readonly role: Role; readonly traits: MachineTraits } {
    const all = this.roster.everyone()
    const names = all.map(({ nodeId }) => nodeId)
    const name = findMatchingName(typed, names)
    const entry = all.find(({ nodeId }) => nodeId === name)
    if (entry === undefined) throw invalidInput('--like', typed, `one of ${names.join(', ')}`)
    const { data: traits } = machineTraitsSchema.safeParse(this.known.get(entry.peer))
    if (traits === undefined) throw new CodedError('enrol.never_seen', { node: entry.nodeId })
    return { role: present(this.roster.roleOf(entry.peer), 'the role of a known machine'), traits }
  }
}
