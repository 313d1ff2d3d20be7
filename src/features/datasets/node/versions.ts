/** On the worker: makes a version of a data set from its source or from another worker, and finds the space for it. */

import { randomUUID } from 'node:crypto'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { CodedError, formatSize, LIMITS, type PeerId, present } from '../../../base/index.ts'
import { type Host, type StepInit, untilAborted } from '../../../node/index.ts'
import { KeyedSerialQueue } from '../../../os/index.ts'
import type { DatasetSummary, FilesService } from '../../files/index.ts'
import type { Dataset } from '../core/dataset.ts'
import { isOn, type Offer } from './holders.ts'
import { SERVE_DATASET, SERVE_VERSION } from './messages.ts'
import type { DatasetPins } from './pins.ts'
import type { DatasetStore, Version } from './store.ts'

const WATCH_MS = 2000

export interface SyncRequest extends Pick<StepInit, 'record' | 'signal' | 'report'> {
  readonly dataset: Dataset
  readonly source: PeerId
  readonly key: string
}

/** The sender is the worker with the `offer`, or else the source. It sends nothing but the `wanted` state, and none that is `elsewhere`. */
interface Wish {
  readonly offer?: Offer
  readonly wanted?: string
  readonly elsewhere?: readonly string[]
}

/** The state that the sender has, and when the source last had it. */
type Synced = Omit<Offer, 'peer'>

export class DatasetVersions {
  private readonly host: Host
  private readonly files: () => FilesService
  private readonly store: DatasetStore
  private readonly pins: DatasetPins
  private readonly transfers = new KeyedSerialQueue()

  constructor(host: Host, files: () => FilesService, store: DatasetStore, pins: DatasetPins) {
    this.host = host
    this.files = files
    this.store = store
    this.pins = pins
  }

  isFetching(key: string): boolean {
    return this.transfers.isBusy(key)
  }

  /** A data set has one unfinished version, so `sync` may be called only in here. */
  runAlone<Result>({ key, signal }: SyncRequest, work: () => Promise<Result>): Promise<Result> {
    return untilAborted(
      this.transfers.run(key, async () => signal.throwIfAborted() ?? (await work())),
      signal,
    )
  }

  async isIntact({ folder }: Version): Promise<boolean> {
    const release = this.store.hold(folder)
    return await this.files().transfers.client.call('checkDataset', { version: folder }).finally(release)
  }

  /** @returns `undefined` if the sender is off, or goes off meanwhile. @throws CodedError */
  async sync(request: SyncRequest, wish: Wish): Promise<Synced | undefined> {
    const peer = wish.offer?.peer ?? request.source
    if (!isOn(this.host, peer)) return undefined
    // A machine whose lid was closed says nothing, and a listing may take minutes.
    const gone = new AbortController()
    const stopTimer = this.host.scheduler.every(WATCH_MS, () => isOn(this.host, peer) || gone.abort())
    const signal = AbortSignal.any([request.signal, gone.signal])
    try {
      for (;;) {
        const synced = await this.transfer({ ...request, signal }, peer, wish)
        if (synced) return synced
      }
    } catch (thrown) {
      if (gone.signal.aborted) return undefined
      throw thrown
    } finally {
      stopTimer()
    }
  }

  /** @returns `undefined` if it has only made room. */
  private async transfer(
    { dataset, record, signal, report, source, key }: SyncRequest,
    peer: PeerId,
    { offer, wanted, elsewhere }: Wish,
  ): Promise<Synced | undefined> {
    const { store, host } = this
    const { transfers, paths } = this.files()
    const [old, next] = [store.find(key, wanted) ?? store.find(key), store.locateNext(key)]
    const title = `${dataset.source}:${dataset.path}`
    const tree = { kind: 'path', path: dataset.path, copy: randomUUID() } as const
    const asked = { ...tree, task: String(record.taskId), submitter: record.submitter }
    const { rpc } = host.node
    // The sender lists its folder while this machine checks its own.
    const all = Promise.all([
      offer
        ? rpc.request(
            peer,
            SERVE_VERSION,
            { ...asked, source, state: offer.state },
            LIMITS.datasetListingMsMax,
          )
        : rpc.request(peer, SERVE_DATASET, asked, LIMITS.datasetListingMsMax),
      old !== undefined && this.isIntact(old),
      peer === host.identity.peerId ? paths.findSource(dataset.path, dataset.source) : undefined,
    ])
    const releases = [next, old?.folder ?? []].flat().map((one) => store.hold(one))
    try {
      const [served, isIntact, own] = await untilAborted(all, signal)
      const from = await transfers.sourceAt(peer, served)
      store.save(next, { title })
      const done = await transfers.client.call(
        'syncDataset',
        {
          from,
          old: old?.folder,
          oldState: old?.summary.state,
          isIntact,
          next,
          wanted,
          elsewhere,
          original: own?.path,
        },
        { report, signal },
      )
      const summary = present(done.summary ?? old?.summary, 'the summary of a data set')
      if (done.outcome === 'no_room') return await this.makeRoom(done, summary, dataset, old, next)
      const checkedUnixMs = offer?.checkedUnixMs ?? done.listedUnixMs
      if (done.outcome !== 'declined')
        store.save(done.outcome === 'new' ? next : `${old?.folder}`, { title, summary, checkedUnixMs })
      // Another sender continues what has arrived so far.
      if (done.outcome === 'same' || (done.outcome === 'declined' && !existsSync(join(next, 'tree'))))
        void store.remove(next)
      return { state: summary.state, checkedUnixMs }
    } finally {
      paths.release(peer, tree)
      for (const release of releases) release()
    }
  }

  /** Evicts one copy or cache, and the old version last, unless all that would not be enough. @throws CodedError `dataset.no_room` */
  private async makeRoom(
    {
      lacksBytes = 0,
      outdatedBytes = 0,
    }: Partial<Record<'lacksBytes' | 'outdatedBytes', number | undefined>>,
    { bytes }: DatasetSummary,
    { name }: Dataset,
    old: Version | undefined,
    next: string,
  ): Promise<undefined> {
    const { kept } = this.files()
    await this.pins.refresh()
    const { node, copies } = await kept.ask({ on: undefined, deletes: false })
    const idleBytes = copies.reduce((sum, one) => sum + (one.isTaken ? 0 : one.bytes), 0)
    const isOldIdle = old && this.store.countHolds(old.folder) === 1 && !this.store.isPinned(old.folder)
    const oldBytes = isOldIdle ? outdatedBytes : 0
    if (lacksBytes <= idleBytes + oldBytes && idleBytes > 0 && (await kept.cleanUp(1)).copies > 0)
      return undefined
    if (old && lacksBytes <= oldBytes) return this.store.remove(old.folder).then(() => undefined)
    await this.store.remove(next)
    throw new CodedError('dataset.no_room', {
      node,
      name,
      size: formatSize(bytes),
      lacks: formatSize(lacksBytes),
    })
  }
}
