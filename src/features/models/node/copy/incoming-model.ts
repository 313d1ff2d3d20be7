/** Receives one model into this machine's ollama. The model is listed there only when all its files have arrived. */

import { randomUUID } from 'node:crypto'
import { statfs } from 'node:fs/promises'
import {
  CodedError,
  formatSize,
  LIMITS,
  MINUTE_MS,
  type PeerId,
  parsePeerId,
  quoteForShell,
  toCodedError,
} from '../../../../base/index.ts'
import { ACCESS_CHECK_MS, KEEP_CONNECTED_MS, sleep } from '../../../../node/index.ts'
import { freeBytesForDownload } from '../../../files/core/index.ts'
import type { CopyContext } from './context.ts'
import {
  GET_MODEL_DEFINITION,
  type ModelBlob,
  type ModelCopyStatus,
  type OllamaModelDefinition,
  RENEW_MODEL_OFFER,
  type ReceiveRequest,
  SERVE_BLOB,
} from './messages.ts'
import { findDifferingModelParts, formatOllamaError, Ollama, type OllamaResponse } from './ollama.ts'
import { resolveServerPath, syncOllamaStore } from './ollama-store.ts'

const TIMEOUT_MS = 30_000
const RETRY_MS = 1000
const HOLD_EVERY_MS = 5000
/** How long to wait for ollama when resuming a copy. After a reboot, it may start later than the node. */
const OLLAMA_START_MS = 2 * MINUTE_MS

type Copied = NonNullable<ModelCopyStatus['copied']>

export class IncomingModel {
  /** Resolves when the copy has succeeded, failed or been stopped. */
  readonly ended: Promise<void>
  readonly request: ReceiveRequest
  state: ModelCopyStatus = { blobs: [], isWaiting: false }
  private readonly context: CopyContext
  private readonly source: PeerId
  private readonly ending = new AbortController()
  /** Aborts the running transfer, which would otherwise take a minute to detect a dead link. */
  private attempt = new AbortController()
  private hasBegun: boolean
  /** Failed attempts since the last progress. */
  private failures = 0
  /** The time of the last progress. `undefined` while ollama builds the model, which has no time limit. */
  private progressAt: number | undefined

  constructor(context: CopyContext, request: ReceiveRequest) {
    this.context = context
    this.request = request
    this.source = parsePeerId(request.from)
    this.hasBegun = request.hasBegun
    this.progressAt = context.scheduler.now()
    this.ended = context.awakeDuring(this.run())
  }

  get isOver(): boolean {
    return this.state.copied !== undefined || this.state.error !== undefined
  }

  get isActive(): boolean {
    return !this.isOver && !this.ending.signal.aborted
  }

  /** Aborts the copy. ollama drops the incomplete file, and keeps the complete files for the next copy. */
  stop(reason: CodedError): void {
    this.ending.abort(reason)
  }

  disconnected(peer: PeerId): void {
    if (peer === this.source) this.attempt.abort()
  }

  /** The model, target and source names, for error messages. */
  private get names(): { model: string; node: string; source: string } {
    return { model: this.request.model, node: this.context.self, source: this.context.nameOf(this.source) }
  }

  private async run(): Promise<void> {
    const { scheduler, transport, rpc } = this.context
    const hold = (isOver: boolean): Promise<unknown> =>
      rpc
        .request(this.source, RENEW_MODEL_OFFER, { model: this.request.model, isOver }, TIMEOUT_MS)
        .catch(() => undefined)
    const stopHolding = scheduler.every(HOLD_EVERY_MS, () => void hold(false))
    const stopChecks = scheduler.every(ACCESS_CHECK_MS, () => {
      transport.want(this.source, KEEP_CONNECTED_MS)
      if (this.progressAt === undefined || scheduler.now() - this.progressAt <= LIMITS.copySilenceMsMax)
        return
      const minutes = LIMITS.copySilenceMsMax / MINUTE_MS
      this.stop(new CodedError('models.copy_stalled', { ...this.names, minutes }))
    })
    try {
      const copied = await this.copy()
      this.state = { ...this.state, isWaiting: false, copied }
    } catch (thrown) {
      const { code, message, hint } = toCodedError(this.ending.signal.reason ?? thrown).toShape()
      this.state = { ...this.state, isWaiting: false, error: { code, message, hint } }
    } finally {
      stopChecks()
      stopHolding()
      void hold(true)
    }
  }

  private async copy(): Promise<Copied> {
    const { rpc } = this.context
    const { model } = this.request
    const recipe = await this.retrying(() =>
      rpc.request(this.source, GET_MODEL_DEFINITION, { model }, TIMEOUT_MS),
    )
    this.hasBegun = true
    const ollama = await this.findOllama()
    if (ollama === undefined) throw this.noOllama(recipe)
    if (await this.hasSameModel(ollama, recipe)) return { bytes: 0, isUnchanged: true, differs: [] }
    const incompatibility = await ollama.findIncompatibility(recipe)
    if (incompatibility !== undefined)
      throw new CodedError('models.ollama_incompatible', { ...this.names, ...incompatibility })
    const missing: ModelBlob[] = []
    for (const blob of recipe.blobs) if (!(await ollama.has(blob))) missing.push(blob)
    const bytes = missing.reduce((sum, { size }) => sum + size, 0)
    await this.requireSpace(ollama, bytes)
    this.state = {
      ...this.state,
      blobs: missing.map(({ digest, size }) => ({ digest, bytes: 0, bytesTotal: size })),
    }
    const arrived: ModelBlob[] = []
    try {
      for (const blob of missing) {
        await this.receive(ollama, blob, bytes)
        arrived.push(blob)
      }
      const differs = await this.create(ollama, recipe, bytes)
      await syncOllamaStore(ollama)
      return { bytes, isUnchanged: false, differs }
    } catch (thrown) {
      const { code } = toCodedError(thrown)
      if (code === 'models.no_space' && arrived.length > 0) await ollama.discard(arrived)
      // An unreadable file means that the model changed during the copy, because all files were readable at the start.
      throw code === 'files.unreadable' ? new CodedError('models.changed', this.names) : thrown
    }
  }

  private async findOllama(): Promise<Ollama | undefined> {
    const { scheduler, readConfig } = this.context
    const { model, hasBegun } = this.request
    const endsAt = scheduler.now() + (hasBegun ? OLLAMA_START_MS : 0)
    for (;;) {
      const all = await Ollama.find(readConfig(), this.ending.signal)
      if (all.length > 0 || scheduler.now() >= endsAt || this.ending.signal.aborted)
        return all.find((one) => one.nameOf(model) !== undefined) ?? all[0]
      await sleep(scheduler, RETRY_MS)
    }
  }

  /** Whether this ollama already has an identical model. @throws CodedError `models.name_taken` if it differs and may not be replaced. */
  private async hasSameModel(ollama: Ollama, { traits, fields }: OllamaModelDefinition): Promise<boolean> {
    const { model, replaces } = this.request
    // With `replaces`, ignore errors, so that a model that ollama can no longer read can still be overwritten.
    const shown = await ollama
      .show(model)
      .catch((thrown: unknown) => (replaces ? undefined : Promise.reject(thrown)))
    if (shown === undefined) return false
    const parts = findDifferingModelParts(traits, shown.traits).filter(
      (part) => part !== 'template' || !shown.storesTemplate(fields.template),
    )
    if (parts.length > 0 && !replaces)
      throw new CodedError('models.name_taken', { ...this.names, parts: parts.join(', ') })
    return parts.length === 0
  }

  /** Checks that the model fits on ollama's disk. Skipped if this node cannot access the store; ollama then reports a full disk itself. */
  private async requireSpace(ollama: Ollama, bytes: number): Promise<void> {
    const folder = bytes === 0 ? undefined : await ollama.blobsFolder()
    const disk =
      folder && (await statfs(await resolveServerPath(ollama.address, folder)).catch(() => undefined))
    if (!disk) return
    const free = freeBytesForDownload({
      totalBytes: disk.blocks * disk.bsize,
      freeBytes: disk.bavail * disk.bsize,
    })
    if (bytes > free) throw this.noSpace(bytes, `can take only ${formatSize(free)}`)
  }

  private async receive(ollama: Ollama, blob: ModelBlob, bytesTotal: number): Promise<void> {
    const { rpc, files } = this.context
    const { client, sourceAt } = files()
    const [id, { digest, size, path }] = [randomUUID(), blob]
    // Ending the relay unblocks a transfer that is stuck on a hung ollama.
    const end = (): Promise<void> => client.endRelay(id).catch(() => undefined)
    this.ending.signal.addEventListener('abort', end)
    try {
      const answer = await this.retrying(async (signal) => {
        const served = await rpc.request(
          this.source,
          SERVE_BLOB,
          { model: this.request.model, digest },
          TIMEOUT_MS,
        )
        const relay = { id, from: await sourceAt(this.source, served), url: ollama.urlOf(blob), size }
        return client.relay(relay, ({ bytes }) => this.recordProgress(digest, bytes), signal)
      })
      const [, got] = /^digest mismatch.* got "(sha256:\w+)"/.exec(formatOllamaError(answer)) ?? []
      if (got !== undefined) {
        // Delete the corrupt blob, which ollama has stored under its actual checksum.
        await ollama.discard([{ ...blob, digest: got }])
        throw new CodedError('models.damaged', { ...this.names, node: this.names.source, path })
      }
      this.requireAccepted(answer, bytesTotal)
      this.recordProgress(digest, size)
    } finally {
      this.ending.signal.removeEventListener('abort', end)
      await end()
    }
  }

  /** Creates the model in ollama from the received blobs. @returns the parts in which it differs from the source model. */
  private async create(
    ollama: Ollama,
    recipe: OllamaModelDefinition,
    bytes: number,
  ): Promise<Copied['differs']> {
    const { model } = this.request
    this.progressAt = undefined
    // Check again, because the name may have been taken during a transfer that can last hours.
    if (await this.hasSameModel(ollama, recipe)) return []
    const create = async (isPlain: boolean): Promise<Copied['differs']> => {
      this.requireAccepted(await ollama.create(model, recipe, isPlain), bytes)
      return findDifferingModelParts(recipe.traits, (await ollama.show(model))?.traits ?? recipe.traits)
    }
    const differs = await create(false)
    return differs.includes('template') || differs.includes('parameters') ? create(true) : differs
  }

  /** Repeats a step that needs the source, until the copy is stopped. */
  private async retrying<Result>(step: (signal: AbortSignal) => Promise<Result>): Promise<Result> {
    const { scheduler, files } = this.context
    for (;;) {
      this.ending.signal.throwIfAborted()
      this.attempt = new AbortController()
      try {
        return await step(AbortSignal.any([this.ending.signal, this.attempt.signal]))
      } catch (thrown) {
        const error = toCodedError(thrown)
        const isLost = this.attempt.signal.aborted || files().isLostLink(error)
        // Retry `files.changed` too: ollama touches a blob when it derives another model from it. The checksum catches real changes.
        const isTransient = error.code === 'models.not_offered' || error.code === 'files.changed'
        // A connection failure before the copy has begun is reported to the user instead of retried.
        if (!isTransient && !(isLost && this.hasBegun)) throw error
      }
      this.ending.signal.throwIfAborted()
      // The first retry is immediate: if the source ended the transfer on purpose, the next request returns the reason.
      this.failures += 1
      if (this.failures === 1) continue
      this.state = { ...this.state, isWaiting: true }
      await sleep(scheduler, RETRY_MS)
    }
  }

  private recordProgress(digest: string, bytes: number): void {
    this.progressAt = this.context.scheduler.now()
    this.failures = 0
    const blobs = this.state.blobs.map((blob) => (blob.digest === digest ? { ...blob, bytes } : blob))
    this.state = { blobs, isWaiting: false }
  }

  private requireAccepted(answer: OllamaResponse, bytes: number): void {
    if (answer.status === 200 || answer.status === 201) return
    const why = formatOllamaError(answer)
    if (/no space left|quota exceeded/i.test(why)) throw this.noSpace(bytes, 'has filled up')
    throw new CodedError('models.not_imported', { ...this.names, why })
  }

  private noSpace(bytes: number, free: string): CodedError {
    return new CodedError('models.no_space', { ...this.names, needed: formatSize(bytes), free })
  }

  private noOllama({ blobs: [weights] }: OllamaModelDefinition): CodedError {
    const { model, node, source } = this.names
    const file = `${model.replace(/^.*\/|:latest$/g, '').replace(':', '-')}.gguf`
    const command = quoteForShell(['populi', 'cp', `${source}:${weights?.path}`, `${node}:${file}`])
    return new CodedError('models.no_ollama', { model, node, command })
  }
}
