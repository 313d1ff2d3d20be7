/** The records of the machines that may be woken. They are persisted, because membership forgets a machine that is offline. */

import { z } from 'zod'
import { encode, type PeerId } from '../../../base/index.ts'
import { type NodeRecord, nodeRecordSchema } from '../../../membership/index.ts'
import { loadSavedItems } from '../../../store/index.ts'
import { isWakeableCard, type WakeCard } from '../core/magic-packet.ts'
import type { WakeContext } from './context.ts'

const KEY = 'wakeable'
const ITEM = z.tuple([z.string(), nodeRecordSchema])

export class WakeableTable {
  private readonly context: WakeContext
  /** At most one entry per machine in the roster. */
  private readonly known: Map<string, NodeRecord>

  constructor(context: WakeContext) {
    const { meta, logger, registry, node } = context
    this.context = context
    const saved = loadSavedItems(meta, KEY, ITEM, 'record of a wakeable machine', logger)
    this.known = new Map(saved.filter(([peer]) => registry.isAdmitted(peer as PeerId)))
    node.membership.watch((peer) => this.learn(peer))
  }

  /** The saved record of `peer`, or `undefined` if the peer cannot be woken or no longer belongs to the mesh. */
  recordOf(peer: PeerId): NodeRecord | undefined {
    const { registry, node } = this.context
    const record = this.known.get(peer)
    return record && registry.isAdmitted(peer) && !node.orders.adminState(peer).isRetired ? record : undefined
  }

  cardsOf(peer: PeerId): readonly WakeCard[] {
    return this.recordOf(peer)?.wake_cards ?? []
  }

  private learn(peer: PeerId): void {
    const { node, meta, logger, self } = this.context
    const record = node.membership.member(peer)?.record
    if (record === undefined || peer === self) return
    // Keep the saved record if the card list is empty, because a machine that has just booted may have no IP address yet.
    if (record.wake_cards?.length === 0) return
    const kept = record.wake_cards?.some(isWakeableCard) ? withoutWork(record) : undefined
    if (JSON.stringify(kept) === JSON.stringify(this.known.get(peer))) return
    if (kept === undefined) this.known.delete(peer)
    else this.known.set(peer, kept)
    meta
      .put(KEY, encode([...this.known]))
      .catch((error: unknown) => logger.warn({ err: error }, 'the wakeable machines could not be saved'))
  }
}

/** Reduces a record to the fields that placement reads, with the values of an idle machine. Starting or ending a task then causes no disk write. */
function withoutWork(record: NodeRecord): NodeRecord {
  const { id, version, features, wake_cards, capabilities, gpus, amd_gpus, functions, path_names } = record
  const { remote_execute, remote_off, lending, fleet_role, provider } = record
  const { nvidia_driver_version, cuda_driver_version, limit_obstacles, container_engine, capacity } = record
  return {
    id,
    version,
    features,
    wake_cards: wake_cards?.filter(isWakeableCard),
    functions,
    path_names,
    remote_execute,
    remote_off,
    lending,
    fleet_role,
    provider,
    nvidia_driver_version,
    cuda_driver_version,
    limit_obstacles,
    container_engine,
    capacity,
    last_seen_unix_ms: 0,
    capabilities: { cpu_cores: capabilities.cpu_cores, labels: capabilities.labels },
    gpus: asFree(gpus),
    ...(amd_gpus && {
      amd_gpus: asFree(amd_gpus),
      amd_gpu_free_mib: amd_gpus.map(({ memory_mib }) => memory_mib),
    }),
    gpu_free_mib: gpus?.map(({ memory_mib }) => memory_mib),
    models_version: typeof record.models_version === 'number' ? 0 : undefined,
  }
}

const asFree = (gpus: NodeRecord['gpus']): NodeRecord['gpus'] =>
  gpus?.map(({ uuid, name, memory_mib, nvlink_group, compute, system_memory }) => {
    return { uuid, name, memory_mib, nvlink_group, compute, system_memory, state: 'free' }
  })
