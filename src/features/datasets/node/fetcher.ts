/** On the worker: gets a data set in the state of its task. If none is fixed yet, one worker takes the present state, and so fixes it. */

import {
  CodedError,
  type FixedDataset,
  isNetworkError,
  isSameDatasetState,
  LIMITS,
  type Notice,
  notice,
  type PeerId,
  toCodedError,
} from '../../../base/index.ts'
import {
  createNoSuchNodeError,
  type Host,
  KEEP_CONNECTED_MS,
  type StepInit,
  sleep,
  untilAborted,
} from '../../../node/index.ts'
import { ADMIN } from '../../../node/roles/index.ts'
import { isDiskError, NO_FILE_PROGRESS } from '../../../task/index.ts'
import type { DatasetSummary, FilesService } from '../../files/index.ts'
import type { Dataset } from '../core/dataset.ts'
import { askForVersions, type Offer } from './holders.ts'
import { TAKE_DATASET } from './messages.ts'
import { formatPin } from './pins.ts'
import { ANSWER_MS_MAX, type DatasetSource } from './source.ts'
import { type DatasetStore, deriveKey, keyOf, type Version } from './store.ts'
import { describeOldCopy } from './task-states.ts'
import type { DatasetVersions, SyncRequest } from './versions.ts'

const RETRY_MS = 2000
const REPORT_MS = 250
/** How often a worker asks whether the one with the turn has fixed the state. */
const TURN_POLL_MS = 250
/** A source that seems to be on counts as off after so many tries in a row without progress. */
const TRIES_MAX = 5
/** How often to try a source that changes while it is read. */
const CHANGED_TRIES_MAX = 3

interface FetchRequest extends Pick<StepInit, 'record' | 'signal' | 'report'> {
  readonly dataset: Dataset
}
type Search = FetchRequest & SyncRequest & { readonly maySourceBeOn: boolean }

/** A version that stays until `release`. */
interface HeldDataset {
  readonly folder: string
  readonly summary: DatasetSummary
  /** Set if the command reads the source itself, because its machine has no space for a version. */
  readonly original?: string | undefined
  readonly notices: readonly Notice[]
  readonly release: () => void
}

type Found = Omit<HeldDataset, 'notices'> & Pick<FixedDataset, 'ageMs'>
/** The machines of which one has to come back. */
type Away = readonly PeerId[]

interface Answer {
  readonly owner: string
  readonly fixed?: FixedDataset | undefined
  readonly hasTurn: boolean
  readonly isSourceOutdated?: boolean | undefined
  readonly fallbacks?: readonly string[] | undefined
  readonly checkedAfterUnixMs?: number | undefined
}

/** This worker remembers these facts about a data set for each task or array. */
interface Check {
  /** The version that was found intact. */
  intact?: string
  /** Its age, if it was taken while the source was out of reach. */
  ageMs?: number
  /** The disk has failed during the transfer. */
  diskError?: CodedError
}

export class DatasetFetcher {
  /** The versions that a command could write to. They share files with the other versions of their data set. */
  readonly exposed = new Set<string>()
  private readonly host: Host
  private readonly files: () => FilesService
  private readonly store: DatasetStore
  private readonly source: DatasetSource
  private readonly versions: DatasetVersions
  private readonly checks = new Map<string, Check>()

  constructor(
    host: Host,
    files: () => FilesService,
    store: DatasetStore,
    source: DatasetSource,
    versions: DatasetVersions,
  ) {
    this.host = host
    this.files = files
    this.store = store
    this.source = source
    this.versions = versions
  }

  /** Waits while all machines that may have the data are off. @throws CodedError */
  async fetch(request: FetchRequest): Promise<HeldDataset> {
    const { scheduler, network, identity, hooks, node } = this.host
    const { dataset, record, signal } = request
    const source = this.findSource(request)
    const key = deriveKey(source, dataset.path)
    let [failures, changes, mostBytes, toldAt] = [0, 0, 0, Number.NEGATIVE_INFINITY]
    let awayAt: number | undefined
    let diskFailedAt: number | undefined
    const report: StepInit['report'] = (progress) => {
      if (progress.bytes > mostBytes) [failures, mostBytes, awayAt] = [0, progress.bytes, undefined]
      if (scheduler.now() - toldAt < REPORT_MS) return
      toldAt = scheduler.now()
      request.report(progress)
    }
    for (; ; await untilAborted(sleep(scheduler, RETRY_MS), signal)) {
      const search = { ...request, report, source, key, maySourceBeOn: failures < TRIES_MAX }
      try {
        const found = await this.take(search)
        if ('folder' in found) return found
        failures = Math.min(failures, TRIES_MAX - 1)
        const missingPath = found.map((peer) => node.describeMissingPath(peer)).find(Boolean)
        request.report({ ...NO_FILE_PROGRESS, waits: 'dataset_away', ...(missingPath && { missingPath }) })
        for (const peer of found) {
          hooks.one('sleepers')?.want(peer)
          network.want(peer, KEEP_CONNECTED_MS)
        }
        awayAt ??= scheduler.now()
        const names = found.map(node.rpc.nameOf).join(' or ')
        if (record.resources?.gpus && scheduler.now() - awayAt > LIMITS.datasetAwaitedMsMax)
          throw new CodedError('dataset.source_away', { ...dataset, source: names, node: identity.nodeId })
      } catch (thrown) {
        const error = toCodedError(thrown)
        const diskError = this.findDiskError(this.findCheck(search, String(record.taskId)), error)
        if (diskError && !signal.aborted) {
          diskFailedAt ??= scheduler.now()
          if (scheduler.now() - diskFailedAt < LIMITS.attemptDiskErrorMsMax) continue
          throw diskError
        }
        const mayPass =
          this.files().transfers.isLostLink(error) ||
          (error.code === 'files.changed' && ++changes < CHANGED_TRIES_MAX)
        if (signal.aborted || !mayPass) throw error
        failures++
        network.want(source, KEEP_CONNECTED_MS)
      }
    }
  }

  /** A data set that did fit when its transfer began is not refused afterwards: its task waits for the disk like any other. */
  private findDiskError(check: Check, error: CodedError): CodedError | undefined {
    if (isDiskError(error.code) && error.code !== 'files.unreadable') check.diskError = error
    else if (error.code !== 'dataset.no_room') return undefined
    return check.diskError
  }

  /** A copy that is here already must not show anybody what its source would refuse. */
  private findSource({ dataset, record: { submitter } }: FetchRequest): PeerId {
    const { registry, node } = this.host
    const peer = registry.peerOf(dataset.source)
    if (peer === undefined) throw createNoSuchNodeError(dataset.source, registry.names())
    const refusal = peer === submitter ? undefined : node.rights.refusal(submitter, ADMIN)
    if (refusal !== undefined) throw refusal
    return peer
  }

  private async take(search: Search): Promise<HeldDataset | Away> {
    const { dataset, record, signal } = search
    const { scheduler, clock, node } = this.host
    for (; ; await untilAborted(sleep(scheduler, TURN_POLL_MS), signal)) {
      const answer = await this.ask(search)
      if (answer === undefined) return [record.submitter]
      if (answer.isSourceOutdated) return [search.source]
      if (!answer.fixed && !answer.hasTurn) continue
      const check = this.findCheck(search, answer.owner)
      const found = await (answer.fixed
        ? this.findFixed(search, answer.fixed, check)
        : this.takeTurn(search, check, answer))
      if (!('folder' in found)) return found
      const { ageMs, ...held } = found
      try {
        // The pin comes first, because the submitter counts on this copy as soon as it hears of it.
        this.store.pin(held.folder, formatPin(record.submitter, answer.owner), clock.wall())
        const { fixed } =
          (await this.ask(search, { has: { ...held.summary, name: dataset.name, ageMs } })) ?? {}
        if (fixed?.state === held.summary.state) {
          const advice = fixed.ageMs === undefined ? undefined : node.describeMissingPath(search.source)
          return {
            ...held,
            notices: [...describeOldCopy(dataset, fixed.ageMs), ...notice('task.advice', { advice })],
          }
        }
      } catch (thrown) {
        held.release()
        throw thrown
      }
      held.release()
    }
  }

  /** @returns `undefined` if the submitter is out of reach. */
  private async ask(
    search: Search,
    told: { readonly has?: FixedDataset; readonly yields?: boolean } = {},
  ): Promise<Answer | undefined> {
    const { rpc } = this.host.node
    const { dataset, record, signal } = search
    const [task, { submitter }] = [String(record.taskId), record]
    const ignoreAbsence = (thrown: unknown): undefined => {
      const error = toCodedError(thrown)
      if (!isNetworkError(error) && !this.files().transfers.isLostLink(error)) throw thrown
      return undefined
    }
    const asked = rpc.request(submitter, TAKE_DATASET, { task, name: dataset.name, ...told }, ANSWER_MS_MAX)
    return await (told.yields ? asked : untilAborted(asked, signal)).catch(ignoreAbsence)
  }

  private findCheck({ key, record }: Search, owner: string): Check {
    const name = `${key} ${record.submitter} ${owner}`
    const check = this.checks.get(name) ?? {}
    this.checks.set(name, check)
    for (const oldest of [...this.checks.keys()].slice(0, -LIMITS.datasetChecksMax))
      this.checks.delete(oldest)
    return check
  }

  /** Takes the present state, and keeps the turn meanwhile. */
  private async takeTurn(search: Search, check: Check, answer: Answer): Promise<Found | Away> {
    const stopTimer = this.host.scheduler.every(RETRY_MS, () => void this.ask(search).catch(() => undefined))
    let found: Found | Away = []
    try {
      found = await this.runAlone(search, undefined, async () => {
        // Another member on this machine may have been first.
        const own =
          check.intact && this.store.listComplete(search.key).find(({ folder }) => folder === check.intact)
        return own ? { ...this.hold(own), ageMs: check.ageMs } : await this.findPresent(search, check, answer)
      })
      return found
    } finally {
      stopTimer()
      if (!('folder' in found)) void this.ask(search, { yields: true }).catch(() => undefined)
    }
  }

  /** Another worker sends the source's state if it has it. While the source is off, the newest state that any of them has serves. */
  private async findPresent(
    search: Search,
    check: Check,
    { fallbacks, checkedAfterUnixMs = 0 }: Answer,
  ): Promise<Found | Away> {
    const { source, dataset, key, maySourceBeOn } = search
    const { identity, clock } = this.host
    const { offers } = await askForVersions(this.host, source, dataset.path, [identity.peerId])
    const others = source === identity.peerId ? [] : offers.filter(({ peer }) => peer !== identity.peerId)
    for (const elsewhere of maySourceBeOn ? [others.map(({ state }) => state), []] : []) {
      const present = await this.versions.sync(search, { elsewhere })
      if (present === undefined) break
      const { state, checkedUnixMs } = present
      const found = elsewhere.includes(state)
        ? await this.findOffered(search, state, others, check)
        : this.holdSynced(key, state, check)
      if (found === undefined) continue
      this.store.confirm(found.folder, checkedUnixMs)
      return found
    }
    for (const { state, checkedUnixMs } of offers) {
      if (fallbacks?.includes(state) === false || checkedUnixMs < checkedAfterUnixMs) continue
      const found = await this.findOffered(search, state, others, check)
      if (found === undefined) continue
      check.ageMs = Math.max(0, clock.wall() - checkedUnixMs)
      return { ...found, ageMs: check.ageMs }
    }
    return [source]
  }

  /** This machine's own version comes first, then that of another worker, and then the source. @throws CodedError `dataset.state_gone` */
  private async findFixed(
    search: Search,
    { state, holders = [] }: FixedDataset,
    check: Check,
  ): Promise<Found | Away> {
    const { source, dataset, key, maySourceBeOn } = search
    const own = await this.findOwn(key, state, check)
    if (own) return own
    return await this.runAlone(search, state, async () => {
      const { offers, silent } = await askForVersions(this.host, source, dataset.path, holders)
      const away = [...silent]
      const offered = await this.findOffered(search, state, offers, check, away)
      if (offered) return offered
      const present = maySourceBeOn ? await this.versions.sync(search, { wanted: state }) : undefined
      const found =
        present && isSameDatasetState(present.state, state) && this.holdSynced(key, present.state, check)
      if (found) return found
      if (present === undefined) away.push(source)
      if (away.length === 0) throw new CodedError('dataset.state_gone', { ...dataset, state })
      return [...new Set(away)]
    })
  }

  /** @param away gets the workers that have the state, but could not send it now. */
  private async findOffered(
    search: Search,
    state: string,
    offers: readonly Offer[],
    check: Check,
    away: PeerId[] = [],
  ): Promise<Found | undefined> {
    const own = await this.findOwn(search.key, state, check)
    if (own) return own
    for (const offer of offers) {
      if (offer.peer === this.host.identity.peerId || !isSameDatasetState(offer.state, state)) continue
      try {
        const sent = await this.versions.sync(search, { offer, wanted: offer.state })
        if (sent?.state === offer.state) return this.holdSynced(search.key, sent.state, check)
        if (sent === undefined) away.push(offer.peer)
      } catch (thrown) {
        const { code } = toCodedError(thrown)
        const isOfThisDisk = code === 'dataset.no_room' || (isDiskError(code) && code !== 'files.unreadable')
        if (search.signal.aborted || isOfThisDisk) throw thrown
        if (code !== 'dataset.state_gone') away.push(offer.peer)
      }
    }
    return undefined
  }

  /** A version is checked once for each task or array, and each time if a command could write to it. */
  private async findOwn(key: string, state: string, check: Check): Promise<Found | undefined> {
    const version = this.store.find(key, state)
    if (version === undefined) return undefined
    const found = this.hold(version)
    const isExposed = [...this.exposed].some((folder) => keyOf(folder) === key)
    let isIntact = check.intact === version.folder && !isExposed
    try {
      isIntact ||= await this.versions.isIntact(version)
    } finally {
      if (!isIntact) found.release()
    }
    if (isIntact) check.intact = version.folder
    return isIntact ? found : undefined
  }

  private holdSynced(key: string, state: string, check: Check): Found | undefined {
    const version = this.store.find(key, state)
    if (version) check.intact = version.folder
    return version && this.hold(version)
  }

  private hold({ folder, summary }: Version): Found {
    return { folder, summary, release: this.store.hold(folder) }
  }

  /** Runs the transfers of one data set in turn. The source's own machine falls back to the original if it has no space for a version. */
  private async runAlone(
    search: Search,
    state: string | undefined,
    find: () => Promise<Found | Away>,
  ): Promise<Found | Away> {
    const { source, signal } = search
    return await this.versions.runAlone(search, async () => {
      const found = await find().catch((thrown: unknown) => {
        if (source !== this.host.identity.peerId || toCodedError(thrown).code !== 'dataset.no_room')
          throw thrown
        return this.holdOriginal(search, state, thrown)
      })
      // Nobody waits for it any more.
      if (signal.aborted && 'folder' in found) found.release()
      signal.throwIfAborted()
      return found
    })
  }

  /** @throws `noRoom` if the original cannot serve: it has another state, or a container cannot follow links out of the folder. */
  private async holdOriginal(
    { dataset, record, signal }: Search,
    wanted: string | undefined,
    noRoom: unknown,
  ): Promise<Found> {
    const { folder: original, hasOutsideLinks, ...summary } = await this.source.describe(dataset.path, signal)
    const { state } = summary
    if (!isSameDatasetState(state, wanted ?? state)) throw noRoom
    if (hasOutsideLinks && record.resources?.image !== undefined) throw noRoom
    const folder = this.store.linkOwn(original)
    return { folder, original, summary, release: this.store.hold(folder) }
  }

  /** Compares an original with the state that it had before the command. Never rejects. */
  async findChange(name: string, original: string, state: string): Promise<CodedError | undefined> {
    const now = await this.source.describe(original).catch(() => undefined)
    if (now !== undefined && isSameDatasetState(now.state, state)) return undefined
    const node = this.host.identity.nodeId
    const cause = 'the original has changed meanwhile, and there was no space for a copy'
    return new CodedError('dataset.changed', {
      node,
      name,
      state,
      cause,
      remedy: `free some space on ${node}`,
    })
  }
}
