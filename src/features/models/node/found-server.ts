/** Tracks a model server that the user runs on a local port, by polling that port for its models. */

import { toCodedError } from '../../../base/index.ts'
import { splitHostPort } from '../../../base/values/index.ts'
import type { DeviceProcess } from '../../../gpu/index.ts'
import type { StopTimer } from '../../../node/index.ts'
import {
  canSeeSocketsOf,
  clientPortsOf,
  findSocketPid,
  listLoopbackListeners,
  listProcessAncestry,
  processHasSocket,
  resolvePathInProcess,
  SerialQueue,
} from '../../../os/index.ts'
import {
  fetchServerInventory,
  fingerprintOllamaModel,
  fingerprintWeightsFile,
  ModelServerClient,
  type ModelServerInventory,
  type NoInventoryReason,
  type ServerModel,
} from '../http/index.ts'
import { LocalModelServer, type ModelUnavailableReason } from './own-server.ts'

/** Why the last poll of the port gave no usable model list. */
interface ServerProblem {
  readonly is: NoInventoryReason | 'absent' | 'failing'
  readonly why: string
}

const PROBLEMS: Readonly<Record<Exclude<NoInventoryReason, 'needs_key'>, string>> = {
  stranger: 'the program there is no model server',
  loading: 'it is not ready yet',
  unavailable: 'it answers 503',
  busy: 'it is answering another program, and is not disturbed',
}

/** A server that is loading its model is polled often, because requests are waiting for it. */
const LOADING_POLL_MS = 1000

export class DiscoveredModelServer extends LocalModelServer {
  problem: ServerProblem | undefined
  /** Whether the setting `models.servers` lists this address. */
  isNamed = false
  /** True until the first poll has finished. Until then, the server may have any model. */
  isUnknown = true
  private readonly client = new ModelServerClient(this.id)
  private readonly port = Number(splitHostPort(this.id).port)
  private readonly processes = new ServerProcesses(this.port)
  /** The last known model list. Kept while the server is stopped or loading, so that errors for its models can name the server. */
  private inventory: ModelServerInventory | undefined
  /** Fingerprints of the weights, keyed by `sourceOf`. */
  private weights = new Map<string, string | undefined>()
  private polling: Promise<void> | undefined
  private readonly hashes = new SerialQueue()
  private stopPoll: StopTimer | undefined
  private isClosed = false

  get kind(): string {
    return this.inventory?.kind ?? 'other'
  }

  get models(): readonly ServerModel[] {
    return this.inventory?.models ?? []
  }

  get canUnload(): boolean {
    return this.inventory?.unloads !== undefined
  }

  /** Whether periodic polling is safe. It may disturb a server of unknown kind, which is therefore polled only on demand. */
  get toleratesPolls(): boolean {
    return this.kind !== 'other' || this.problem?.is === 'absent' || this.inventory === undefined
  }

  override get objection(): ModelUnavailableReason | undefined {
    const text = (what: string): string => `the server at ${this.id} ${what}`
    if (this.problem?.is === 'absent') return { reason: 'model_server_down', text: text('has stopped') }
    if (this.problem?.is === 'loading')
      return { reason: 'model_server_loading', text: text('is loading a model') }
    if (this.problem?.is === 'needs_key')
      return {
        reason: 'model_server_down',
        text: text('asks for an API key; `populi models` on its machine says more'),
      }
    return undefined
  }

  override get isDoubtful(): boolean {
    return this.problem?.is === 'failing'
  }

  override weightsOf(model: ServerModel): string | undefined {
    return this.weights.get(sourceOf(model) ?? '')
  }

  override async ask(...request: Parameters<LocalModelServer['ask']>): Promise<void> {
    try {
      await super.ask(...request)
    } catch (thrown) {
      if (toCodedError(thrown).details['isAbsent'] !== true) throw thrown
      await this.renew()
      throw this.refusal(`the server at ${this.id} has stopped`)
    }
  }

  owns(process: DeviceProcess): boolean {
    return this.inventory !== undefined && this.processes.has(process, this.kind)
  }

  async unload(): Promise<void> {
    await this.renew()
    for (const { path, body } of this.inventory?.unloads ?? []) {
      const answer = await this.client.json(path, body).then(({ status }) => status, String)
      if (answer !== 200)
        this.context.logger.warn({ server: this.id, answer }, 'a model server has not unloaded a model')
    }
  }

  /** Polls the server, and fingerprints the weights of new models. Never rejects. */
  async scan(): Promise<void> {
    await this.poll()
    await this.hashes.settled
  }

  close(): void {
    this.isClosed = true
    this.stopPoll?.()
    this.client.close()
  }

  protected reach(): ModelServerClient | Promise<ModelServerClient> {
    // Wait for a running poll, which could make a server of unknown kind abort its answer.
    return this.kind === 'other' && this.polling !== undefined
      ? this.polling.then(() => this.client)
      : this.client
  }

  async renew(): Promise<void> {
    // A poll that is already running may return stale data, so poll again after it.
    await this.polling
    await this.poll()
  }

  private poll(): Promise<void> {
    this.polling ??= this.read().finally(() => {
      this.polling = undefined
      this.isUnknown = false
      this.stopPoll?.()
      if (this.isClosed) return
      if (this.problem?.is === 'loading')
        this.stopPoll = this.context.scheduler.after(LOADING_POLL_MS, () => void this.poll())
      void this.hashes.run(() => this.hashWeights())
      this.onChange()
    })
    return this.polling
  }

  private async read(): Promise<void> {
    // A new listening socket invalidates the cached kind and fingerprints, because the program or its model file may have changed.
    const isNew = await this.processes.renew()
    if (isNew) this.weights.clear()
    const wasStranger = !isNew && this.problem?.is === 'stranger'
    const known = isNew ? undefined : this.inventory?.kind
    const isBusy = (known ?? 'other') === 'other' && (await this.hasClients())
    if (isBusy && wasStranger) return
    this.client.key = this.key
    try {
      const found = await fetchServerInventory(this.client, known, isBusy)
      // 503 means loading only for a configured or known server. An unrelated web server on a default port may answer 503 forever.
      this.take(found === 'unavailable' && (this.isNamed || this.inventory !== undefined) ? 'loading' : found)
    } catch (thrown) {
      const { details, message } = toCodedError(thrown)
      const { isAbsent, why = message } = details
      if (isAbsent === true) this.keepNames({ is: 'absent', why: String(why) })
      // Count a failed poll only if the server is idle: a single-threaded one cannot answer while it handles a request.
      else if (this.isIdle) this.problem = { is: 'failing', why: String(why) }
    }
    this.client.checksHealth = this.kind === 'ollama'
  }

  private take(found: ModelServerInventory | NoInventoryReason): void {
    if (typeof found === 'object') {
      this.inventory = found
      this.problem = found.needsKey === true ? { is: 'needs_key', why: this.keyProblem() } : undefined
    } else if (found === 'busy') {
      this.problem = this.inventory === undefined ? { is: found, why: PROBLEMS.busy } : undefined
      if (this.inventory?.kind === 'other')
        this.inventory = {
          ...this.inventory,
          models: this.models.map((model) => ({ ...model, isLoaded: true })),
        }
    } else {
      if (found === 'stranger') this.inventory = undefined
      this.keepNames({ is: found, why: found === 'needs_key' ? this.keyProblem() : PROBLEMS[found] })
    }
  }

  private keyProblem(): string {
    if (this.keyFile === undefined)
      return 'it asks for an API key; name a file with the key under `[models.keyFiles]` in populi.toml, and run `populi models share on` or `populi models on` again'
    return this.client.key === undefined
      ? `it asks for an API key, and ${this.keyFile} cannot be read or has none; write only the key into that file`
      : `it refuses the API key in ${this.keyFile}; write the right one into that file`
  }

  private keepNames(problem: ServerProblem): void {
    this.problem = problem
    const models = this.models.map((model) => ({ ...model, isLoaded: false, running: undefined }))
    this.inventory &&= { ...this.inventory, models }
  }

  private async hasClients(): Promise<boolean> {
    const ports = await clientPortsOf(this.port)
    const { ownPorts } = this.client
    return !this.isIdle || ports.some((port) => !ownPorts.includes(port))
  }

  private async hashWeights(): Promise<void> {
    if (this.problem !== undefined) return
    const weights = new Map<string, string | undefined>()
    let hasChanged = false
    for (const model of this.models) {
      const source = sourceOf(model)
      if (source === undefined || this.isClosed) continue
      const isKnown = this.weights.has(source)
      hasChanged ||= !isKnown
      weights.set(source, isKnown ? this.weights.get(source) : await this.readWeights(model))
    }
    this.weights = weights
    if (hasChanged && !this.isClosed) this.onChange()
  }

  private async readWeights({ name, path }: ServerModel): Promise<string | undefined> {
    return path === undefined
      ? fingerprintOllamaModel(this.client, name)
      : fingerprintWeightsFile(await this.processes.pathOf(path))
  }
}

/** A cache key that changes whenever the weights may have changed. */
function sourceOf({ path, entry }: ServerModel): string | undefined {
  const digest = entry?.['digest']
  return path ?? (typeof digest === 'string' ? digest : undefined)
}

/** The process names of each server kind. Used when a process's sockets are invisible, as for other accounts and containers. */
const PROGRAMS: Readonly<Record<string, RegExp>> = {
  ollama: /^ollama/,
  'llama-server': /^llama-server/,
  vLLM: /^vllm/i,
  'LM Studio': /^(lm[- ]?studio|llmster)/i,
}

/** A process belongs to a model server if it descends from the process that listens on its port. */
class ServerProcesses {
  private readonly port: number
  private inode: string | undefined
  /** Cached by pid, because the check reads files and is needed for every request. */
  private readonly known = new Map<number, boolean>()

  constructor(port: number) {
    this.port = port
  }

  /** @returns whether the socket that listens on the port has changed. */
  async renew(): Promise<boolean> {
    const before = this.inode
    this.inode = (await listLoopbackListeners())?.get(this.port)
    this.known.clear()
    return this.inode !== before
  }

  has(process: DeviceProcess, kind: string): boolean {
    const answer = this.known.get(process.pid) ?? this.descends(process, kind)
    this.known.set(process.pid, answer)
    return answer
  }

  /** Translates a path that the server reports into one that this node can open. */
  async pathOf(path: string): Promise<string> {
    const pid = await findSocketPid(this.inode)
    return pid === undefined ? path : resolvePathInProcess(pid, path)
  }

  private descends({ pid, name = '' }: DeviceProcess, kind: string): boolean {
    const { inode } = this
    const ancestry = listProcessAncestry(pid)
    if (canSeeSocketsOf(pid))
      return inode !== undefined && ancestry.some((one) => processHasSocket(one.pid, inode))
    return [name, ...ancestry.map((one) => one.name)].some((one) => PROGRAMS[kind]?.test(one) === true)
  }
}
