/** Splits a model server's response into JSON parts, translates each to ollama's format, and forwards it to the client. */
import { CodedError, LIMITS } from '../../../base/index.ts'
import {
  type AnswerTiming,
  type AnswerTranslator,
  BadModelResponseError,
  findServerErrorText,
  type TranslatedOllamaRequest,
} from '../core/ollama/index.ts'
import type { ModelResponseSink } from './call.ts'
import { JsonStructureScanner, parseSmallJson } from './json-scanner.ts'

/** Passes the JSON of each part to the translator, and returns the text for the client. */
interface Splitter {
  read(chunk: Buffer): string
  end(): string
  /** The number of buffered bytes that do not form a complete part yet. */
  readonly heldBytes: number
}

interface TranslatedInit {
  readonly translation: TranslatedOllamaRequest
  readonly toClient: ModelResponseSink
  /** The server's description in error messages, such as `the server for qwen3 on desk`. */
  readonly server: string
  /** Ends the request to the server. */
  readonly abort: (reason: CodedError) => void
}

export class TranslatedAnswer implements ModelResponseSink {
  private readonly init: TranslatedInit
  private readonly begin = performance.now()
  private splitter: Splitter | undefined
  private status = 200
  /** Bytes received from the server since the last write to the client. They may all be in memory. */
  private untranslatedBytes = 0
  private failure: CodedError | undefined

  constructor(init: TranslatedInit) {
    this.init = init
  }

  head(status: number, contentType: string): void {
    const { answer } = this.init.translation
    const now = (): AnswerTiming => this.now()
    this.status = status
    if (status !== 200) this.splitter = new Whole((body) => this.errorOf(body))
    else if (contentType.startsWith('text/event-stream'))
      this.splitter = new Events((json) => answer.part(json, now()))
    else if (answer.item === undefined) this.splitter = new Whole((body) => answer.part(parsed(body), now()))
    else this.splitter = new Items(answer, now)
  }

  data(chunk: Buffer): Promise<void> | undefined {
    const { translation, abort } = this.init
    this.untranslatedBytes += chunk.length
    const text = this.guarded(() => this.splitter?.read(chunk) ?? '')
    if (text !== '') this.untranslatedBytes = 0
    // For streams, limit only the buffered incomplete event. Streamed tool calls are mostly protocol overhead, and the translator limits them itself.
    const isFraming = translation.isStream === true && this.failure === undefined
    if (
      (isFraming ? (this.splitter?.heldBytes ?? 0) : this.untranslatedBytes) > LIMITS.modelTranslatedBytesMax
    )
      abort(this.failure ?? this.failed('a part of its answer is too long to be translated'))
    return this.send(text)
  }

  /** Call when the server's answer is complete, or none was needed. @returns the error if the translation failed. */
  finish(): CodedError | undefined {
    const { answer } = this.init.translation
    void this.send(this.guarded(() => this.splitter?.end() ?? ''))
    if (this.status === 200) void this.send(this.guarded(() => answer.end(this.now())))
    return this.failure
  }

  private send(text: string): Promise<void> | undefined {
    if (text === '') return undefined
    const { toClient, translation } = this.init
    const isLines = translation.isStream === true && this.status === 200
    toClient.head(this.status, isLines ? 'application/x-ndjson' : 'application/json; charset=utf-8')
    return toClient.data(Buffer.from(text))
  }

  /** Records the first failure instead of throwing, because a malformed answer must not throw out of the socket's handler. */
  private guarded(work: () => string): string {
    try {
      return this.failure === undefined ? work() : ''
    } catch (thrown) {
      this.failure = this.failed(
        thrown instanceof BadModelResponseError ? thrown.message : 'its answer is not valid JSON',
      )
      return ''
    }
  }

  private errorOf(body: Buffer): string {
    const { server, translation } = this.init
    const text =
      findServerErrorText(parseSmallJson(body)) ?? body.toString('utf8', 0, LIMITS.errorTextBytesMax)
    const error = `${server} answered ${this.status} to ${translation.call?.path}: ${text}`
    return `${JSON.stringify({ error })}\n`
  }

  private failed(why: string): CodedError {
    return new CodedError('models.bad_answer', { server: this.init.server, why })
  }

  private now(): AnswerTiming {
    return { createdAt: new Date().toISOString(), elapsedMs: performance.now() - this.begin }
  }
}

const parsed = (bytes: Buffer): unknown => JSON.parse(bytes.toString())

class Whole implements Splitter {
  heldBytes = 0
  private readonly chunks: Buffer[] = []
  private readonly take: (body: Buffer) => string

  constructor(take: (body: Buffer) => string) {
    this.take = take
  }

  read(chunk: Buffer): string {
    this.chunks.push(chunk)
    this.heldBytes += chunk.length
    return ''
  }

  end(): string {
    this.heldBytes = 0
    return this.take(Buffer.concat(this.chunks.splice(0)))
  }
}

const LF = 10

/** Splits server-sent events by line, because model servers write each event's JSON on one line. */
class Events implements Splitter {
  private readonly line: Whole

  constructor(take: (json: unknown) => string) {
    this.line = new Whole((bytes) => {
      // Older versions of llama-server report a failure in a field `error`.
      const [, field, value = ''] = /^(data|error):(.*)/s.exec(bytes.toString()) ?? []
      if (['', '[DONE]'].includes(value.trim())) return ''
      return take(field === 'error' ? { error: JSON.parse(value) } : JSON.parse(value))
    })
  }

  get heldBytes(): number {
    return this.line.heldBytes
  }

  read(chunk: Buffer): string {
    let [text, start] = ['', 0]
    for (let end = chunk.indexOf(LF); end >= 0; start = end + 1, end = chunk.indexOf(LF, start)) {
      this.line.read(chunk.subarray(start, end))
      text += this.line.end()
    }
    this.line.read(chunk.subarray(start))
    return text
  }

  end(): string {
    return this.line.end()
  }
}

/** The nesting depth of the items in `{"data": [{…}]}`. */
const ITEM_DEPTH = 3
const PLACEHOLDER = Buffer.from('0')

/** Splits a JSON document into its list items, because the list may be too large to parse at once. */
class Items implements Splitter {
  private readonly item: Whole
  private readonly rest: Whole
  private readonly outline: JsonStructureScanner
  /** Where items begin and end in the chunk that is being read. */
  private readonly cuts: number[] = []
  private offset = 0
  private isInItem = false

  constructor(answer: AnswerTranslator, now: () => AnswerTiming) {
    this.item = new Whole((bytes) => answer.item?.(parsed(bytes)) ?? '')
    this.rest = new Whole((bytes) => answer.part(parsed(bytes), now()))
    this.outline = new JsonStructureScanner((mark, at, depth) => {
      if (depth === ITEM_DEPTH && (mark === 'open' || mark === 'close'))
        this.cuts.push(at - this.offset + (mark === 'close' ? 1 : 0))
    }, ITEM_DEPTH)
  }

  get heldBytes(): number {
    return this.item.heldBytes + this.rest.heldBytes
  }

  read(chunk: Buffer): string {
    let [text, start] = ['', 0]
    this.outline.read(chunk)
    for (const cut of this.cuts.splice(0)) {
      this.hold(chunk.subarray(start, cut))
      text += this.isInItem ? this.item.end() : this.rest.read(PLACEHOLDER)
      this.isInItem = !this.isInItem
      start = cut
    }
    this.hold(chunk.subarray(start))
    this.offset += chunk.length
    return text
  }

  end(): string {
    return this.rest.end()
  }

  private hold(bytes: Buffer): void {
    // Bytes outside items are copied, so that a single comma does not keep the whole chunk in memory.
    if (this.isInItem) this.item.read(bytes)
    else this.rest.read(Buffer.from(bytes))
  }
}
