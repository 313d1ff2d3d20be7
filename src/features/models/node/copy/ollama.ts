/** A client for the local ollama's API to inspect and import models. Its files usually belong to another account. */

import { hash, randomBytes } from 'node:crypto'
import { z } from 'zod'
import { CodedError, LIMITS, tryOrUndefined } from '../../../../base/index.ts'
import { fingerprintOllamaModel, ModelServerClient, normalizeModelName } from '../../http/index.ts'
import { PROXY_VIA_HEADER } from '../../http/model-server.ts'
import type { ModelsConfig } from '../../settings.ts'
import { DEFAULT_SERVER_ADDRESSES } from '../own-models.ts'
import type { ModelBlob, ModelPartHashes, OllamaModelDefinition } from './messages.ts'

const http = process.getBuiltinModule('node:http')

/** A program on a default port that takes longer to answer is assumed not to be ollama. */
const PROBE_TIMEOUT_MS = 3000
const NO_BLOB = '0'.repeat(64)
/** The template that ollama uses for a model without one. */
const PLAIN_TEMPLATE = '{{ .Prompt }}'

const tagsSchema = z.object({ models: z.array(z.object({ name: z.string() })) })
const shownSchema = z.object({
  modelfile: z.string(),
  details: z.object({ runner: z.string().optional() }).optional(),
  template: z.string().default(''),
  system: z.string().default(''),
  license: z.string().default(''),
  parameters: z.string().default(''),
  messages: z.array(z.unknown()).default([]),
})

export interface OllamaResponse {
  /** The HTTP status, or 0 if the connection failed. */
  readonly status: number
  readonly text: string
}

interface Shown {
  /** The path of the weights file, as ollama reports it. `undefined` for a cloud model. */
  readonly path: string | undefined
  readonly traits: ModelPartHashes
  /** The engine for which the weights are made. ollama 0.24 names none. */
  readonly runner: string | undefined
  /** Whether this template is stored with the model. ollama 0.40 may use and show the one in the weights instead. */
  readonly storesTemplate: (template: string | undefined) => boolean
}

export const listServerAddresses = ({ servers }: ModelsConfig): readonly string[] =>
  servers ?? DEFAULT_SERVER_ADDRESSES

export class Ollama {
  readonly address: string
  /** The model names at the time of `find`. */
  names: readonly string[] = []
  private readonly signal: AbortSignal | undefined

  constructor(address: string, signal?: AbortSignal) {
    this.address = address
    this.signal = signal
  }

  /** Finds all running ollama servers, in the order of the settings. The probe is harmless to other kinds of server. */
  static async find(config: ModelsConfig, signal?: AbortSignal): Promise<readonly Ollama[]> {
    const probe = async (address: string): Promise<readonly Ollama[]> => {
      const ollama = new Ollama(address, signal)
      // llama-server imitates `/api/tags`, but has no `/api/ps`.
      const { status } = await ollama.send('GET', '/api/ps', undefined, PROBE_TIMEOUT_MS)
      const tags = status === 200 ? jsonOf(tagsSchema, await ollama.send('GET', '/api/tags')) : undefined
      ollama.names = tags?.models.map(({ name }) => name) ?? []
      return tags === undefined ? [] : [ollama]
    }
    return (await Promise.all(listServerAddresses(config).map(probe))).flat()
  }

  /** Returns this ollama's spelling of a model name, or `undefined` if it lacks the model. */
  nameOf(model: string): string | undefined {
    return this.names.find((name) => normalizeModelName(name) === normalizeModelName(model))
  }

  /** @returns `undefined` when it has no such model. @throws CodedError `models.server_failed` */
  async show(model: string): Promise<Shown | undefined> {
    // ollama 0.40 converts some weights and keeps both forms. Every version can import the original, whose runner is `ggml`.
    const original = await this.send('POST', '/api/show', { model, runner: 'ggml' })
    const answer = original.status >= 400 ? await this.send('POST', '/api/show', { model }) : original
    if (answer.status === 404) return undefined
    const shown = jsonOf(shownSchema, answer)
    if (shown === undefined)
      throw new CodedError('models.server_failed', { server: this.address, why: formatOllamaError(answer) })
    const lines = (pattern: RegExp): readonly string[] => shown.modelfile.match(pattern) ?? []
    return {
      path: /^FROM (.*\/blobs\/sha256-\w+)$/m.exec(shown.modelfile)?.[1],
      runner: shown.details?.runner || undefined,
      storesTemplate: (template = PLAIN_TEMPLATE) =>
        ['', '"', '"""'].some((quote) =>
          shown.modelfile.includes(`\nTEMPLATE ${quote}${template}${quote}\n`),
        ),
      traits: {
        weights: hashOf(lines(/(?<=^FROM .*sha256-)\w+/gm)),
        adapters: hashOf(lines(/(?<=^ADAPTER .*sha256-)\w+/gm)),
        template: hashOf(shown.template),
        'system prompt': hashOf(shown.system),
        parameters: hashOf(shown.parameters.split('\n').sort()),
        messages: hashOf(shown.messages),
        licence: hashOf(shown.license),
        renderer: hashOf(lines(/^(RENDERER|PARSER) .*/gm)),
      },
    }
  }

  async version(): Promise<string | undefined> {
    return jsonOf(
      z.object({ version: z.string().max(LIMITS.idBytesMax) }),
      await this.send('GET', '/api/version'),
    )?.version
  }

  /** Finds out why this ollama cannot take a model, before any of its files is sent. */
  async findIncompatibility({
    blobs,
    fields,
  }: OllamaModelDefinition): Promise<{ readonly version: string; readonly why: string } | undefined> {
    const version = (await this.version()) ?? 'unknown'
    // ollama checks `requires` only when it pulls. A build from its sources reports 0.0.0.
    const [has = '0.0.0', needs = '0'] = [version, fields.requires].map(
      (one) => one?.match(/\d{1,6}(\.\d{1,6}){1,2}/)?.[0],
    )
    if (has !== '0.0.0' && has.localeCompare(needs, 'en', { numeric: true }) < 0)
      return { version, why: `the model needs ollama ${needs} or newer` }
    // ollama validates a request before it opens the files, so a missing blob makes this a dry run.
    const answer = await this.create('populi-probe', {
      fields,
      blobs: blobs.map((blob) => ({ ...blob, digest: `sha256:${NO_BLOB}` })),
    })
    const why = formatOllamaError(answer)
    return answer.status === 400 && !why.includes(NO_BLOB) ? { version, why } : undefined
  }

  /** The fingerprint of the weights, in the same form as in other nodes' offers. */
  weightsOf(model: string): Promise<string | undefined> {
    const server = new ModelServerClient(this.address)
    return fingerprintOllamaModel(server, model).finally(() => server.close())
  }

  urlOf({ digest }: ModelBlob): string {
    return `http://${this.address}/api/blobs/${digest}`
  }

  async has({ digest }: ModelBlob): Promise<boolean> {
    return (await this.send('HEAD', `/api/blobs/${digest}`)).status === 200
  }

  /** Finds ollama's blobs folder by provoking a missing-blob error, which contains the path. No route returns it; this works even without models. */
  async blobsFolder(): Promise<string | undefined> {
    const files = { 'none.gguf': `sha256:${NO_BLOB}` }
    const answer = await this.send('POST', '/api/create', { model: 'populi-probe', files, stream: false })
    return new RegExp(` (/.*)/sha256-${NO_BLOB}`).exec(formatOllamaError(answer))?.[1]
  }

  /**
   * Makes a model of blobs that ollama has. A model with the same name is replaced.
   * @param isPlain keeps ollama from adding the template and stop words that it derives from the weights.
   */
  create(
    model: string,
    {
      blobs,
      fields: { capabilities, ...fields },
      traits,
    }: Omit<OllamaModelDefinition, 'traits'> & { readonly traits?: ModelPartHashes },
    isPlain = false,
  ): Promise<OllamaResponse> {
    const named = (isAdapter: boolean): Record<string, string> | undefined => {
      const some = blobs.filter((blob) => blob.isAdapter === isAdapter)
      return some.length === 0
        ? undefined
        : Object.fromEntries(some.map(({ digest }, at) => [`${at}.gguf`, digest]))
    }
    // If the source uses the template in the weights, the derived template is closer to it than the plain one.
    const usesOwnTemplate = fields.template === undefined && traits?.template !== hashOf(PLAIN_TEMPLATE)
    const plain = isPlain &&
      !usesOwnTemplate && {
        template: fields.template ?? PLAIN_TEMPLATE,
        parameters: { stop: [], ...fields.parameters },
      }
    const body = {
      ...fields,
      ...plain,
      model,
      info: capabilities && { capabilities },
      files: named(false),
      adapters: named(true),
      stream: false,
    }
    return this.send('POST', '/api/create', body, Number.POSITIVE_INFINITY)
  }

  /** Deletes unused blobs. ollama has no route for that, so this builds a temporary model from them and deletes the model. */
  async discard(blobs: readonly ModelBlob[]): Promise<void> {
    const model = `populi-discarded-${randomBytes(4).toString('hex')}`
    await this.create(model, { blobs: blobs.map((blob) => ({ ...blob, isAdapter: false })), fields: {} })
    await this.send('DELETE', '/api/delete', { model })
  }

  /** Sends a request to ollama. Never rejects. The default timeout is long, because ollama may read a model's header from a busy disk. */
  private send(
    method: string,
    path: string,
    body?: object,
    timeoutMs: number = LIMITS.filesSilentMsMax,
  ): Promise<OllamaResponse> {
    return new Promise((resolve) => {
      const failed = ({ code }: NodeJS.ErrnoException): void => resolve({ status: 0, text: String(code) })
      const options = { method, agent: false, headers: { via: PROXY_VIA_HEADER }, signal: this.signal }
      const request = http.request(`http://${this.address}${path}`, options, (response) => {
        let text = ''
        response.setEncoding('utf8').on('data', (more: string) => {
          text += more
          if (text.length > LIMITS.modelListBytesMax) request.destroy()
        })
        response.on('error', failed).on('end', () => resolve({ status: response.statusCode ?? 0, text }))
      })
      if (Number.isFinite(timeoutMs)) request.setTimeout(timeoutMs, () => request.destroy())
      // Without a length, Node.js sends no body with DELETE.
      const bytes = Buffer.from(body === undefined ? '' : JSON.stringify(body))
      if (body !== undefined) request.setHeader('content-length', bytes.length)
      request.on('error', failed).end(bytes)
    })
  }
}

const hashOf = (value: unknown): string => hash('sha256', JSON.stringify(value), 'base64url')

const jsonOf = <Value>(schema: z.ZodType<Value>, { text }: OllamaResponse): Value | undefined =>
  tryOrUndefined(() => schema.parse(JSON.parse(text)))

/** A human-readable reason for a failed request. */
export function formatOllamaError(answer: OllamaResponse): string {
  if (answer.status === 0) return `the connection to it broke (${answer.text})`
  const error = jsonOf(z.object({ error: z.string() }), answer)?.error
  return error?.slice(0, LIMITS.errorTextBytesMax / 8) ?? `it answered ${answer.status}`
}

/** The parts in which two models differ. */
export const findDifferingModelParts = (
  one: ModelPartHashes,
  other: ModelPartHashes,
): (keyof ModelPartHashes)[] =>
  (Object.keys(one) as (keyof ModelPartHashes)[]).filter((part) => one[part] !== other[part])
