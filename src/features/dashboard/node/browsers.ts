/**
 * The browsers that may use the dashboard. A sign-in link has a one-time code, which the browser exchanges for a key. The node stores
 * only hashes of both, so a copy of its disk grants no access.
 */

import { hash, randomBytes } from 'node:crypto'
import { z } from 'zod'
import {
  type Clock,
  CodedError,
  invalidInput,
  LIMITS,
  type Logger,
  toCodedError,
} from '../../../base/index.ts'
import { count, text } from '../../../node/control/index.ts'
import { fromJson, toJson } from '../../../node/index.ts'
import type { MetaStore } from '../../../store/index.ts'
import {
  type BrowserSessionView,
  browserSchema,
  DASHBOARD_RIGHTS,
  type PageAccessRoute,
  type SignInLinkRequest,
} from '../spec.ts'

const META_KEY = 'page'
const USUAL_PORT = 9848
/** Throttles saving the last-used time, because an open page polls every two seconds. */
const USE_SAVED_EVERY_MS = 3_600_000

const savedSchema = z.object({
  port: count,
  lastId: count,
  browsers: z.array(browserSchema.extend({ keyHash: text })),
})

interface Code extends SignInLinkRequest {
  readonly codeHash: string
  readonly until: number
}

interface Visitor {
  readonly code: string
  /** The browser's sign-in key from an earlier visit; empty if it has none. */
  readonly key: string
  readonly name: string
  /** Looks up the uid of the browser process, if it runs on this machine. */
  readonly account: () => Promise<number | undefined>
}

const newSecret = (): string => randomBytes(16).toString('base64url')
const hashOf = (secret: string): string => hash('sha256', secret)

export class BrowserSessions {
  private readonly meta: MetaStore
  private readonly clock: Clock
  private readonly saved: z.infer<typeof savedSchema>
  private savedAt = Number.NEGATIVE_INFINITY
  private codes: readonly Code[] = []

  constructor(meta: MetaStore, clock: Clock, logger: Logger) {
    this.meta = meta
    this.clock = clock
    this.saved = { port: USUAL_PORT, lastId: 0, browsers: [] }
    const bytes = meta.get(META_KEY)
    try {
      if (bytes !== undefined)
        this.saved = fromJson(savedSchema, Buffer.from(bytes).toString(), 'list of browsers')
    } catch (thrown) {
      logger.warn(
        { err: toCodedError(thrown) },
        'the list of browsers cannot be read, so all of them are signed out',
      )
    }
  }

  /** The port of the latest sign-in link. It is reused, because a browser stores its key per port and would otherwise be signed out. */
  get port(): number {
    return this.saved.port
  }

  list(): readonly BrowserSessionView[] {
    return this.saved.browsers.map(({ keyHash: _, ...browser }) => browser)
  }

  /** The interfaces and proxies used by signed-in browsers and pending links. */
  accessRoutes(): readonly PageAccessRoute[] {
    return [...this.saved.browsers, ...this.openCodes()]
  }

  newCode(request: SignInLinkRequest & { readonly port: number }): string {
    const code = newSecret()
    const open = { ...request, codeHash: hashOf(code), until: this.clock.now() + LIMITS.pageCodeMsMax }
    this.codes = [...this.openCodes(), open].slice(-LIMITS.pageCodesMax)
    this.saved.port = request.port
    return code
  }

  /** @returns the browser's key, once the sign-in is saved to disk. @throws CodedError `page.link_used`, `page.other_account` */
  async signIn(visitor: Visitor): Promise<string> {
    const wanted = hashOf(visitor.code)
    const code = this.openCodes().find(({ codeHash }) => codeHash === wanted)
    if (code?.account !== undefined && code.account !== (await visitor.account()))
      throw new CodedError('page.other_account')
    // Another request may have used the code meanwhile.
    if (code === undefined || !this.codes.includes(code)) throw new CodedError('page.link_used')
    this.codes = this.codes.filter((other) => other !== code)
    // A browser that signs in again gets the new link's rights. The key stays the same, because other tabs still use it.
    const known = this.find(visitor.key)
    const key = known === undefined ? newSecret() : visitor.key
    const { on, via, may = DASHBOARD_RIGHTS } = code
    const now = this.clock.wall()
    const others = this.saved.browsers
      .filter((other) => other !== known)
      .sort((one, other) => one.usedUnixMs - other.usedUnixMs)
      .slice(1 - LIMITS.pageKeysMax)
    const browser = { id: known?.id ?? ++this.saved.lastId, name: visitor.name, on, via, may }
    this.saved.browsers = [
      ...others,
      { ...browser, signedInUnixMs: now, usedUnixMs: now, keyHash: hashOf(key) },
    ]
    await this.save()
    return key
  }

  /** Authenticates a browser by its key, and updates its last-used time. @throws CodedError `page.signed_out` */
  use(key: string): BrowserSessionView {
    const browser = this.find(key)
    if (browser === undefined) throw new CodedError('page.signed_out')
    browser.usedUnixMs = this.clock.wall()
    // A failed save is ignored, because the page must work while the disk is full. The store reports the failure itself.
    if (this.clock.now() - this.savedAt >= USE_SAVED_EVERY_MS) this.save().catch(() => undefined)
    return browser
  }

  /** Signs out one browser, or all. `all` also revokes unused sign-in links. @throws CodedError `input.invalid` */
  async signOut(which: number | 'all'): Promise<void> {
    const { browsers } = this.saved
    if (which === 'all') this.codes = []
    else if (!browsers.some(({ id }) => id === which)) {
      const accepts = 'all, or a number that `populi dashboard --list` shows'
      throw invalidInput('--sign-out', which, accepts)
    }
    this.saved.browsers = browsers.filter(({ id }) => which !== 'all' && id !== which)
    await this.save()
  }

  private find(key: string): BrowserSessionView | undefined {
    const wanted = hashOf(key)
    return this.saved.browsers.find(({ keyHash }) => keyHash === wanted)
  }

  private openCodes(): readonly Code[] {
    return this.codes.filter(({ until }) => until > this.clock.now())
  }

  private save(): Promise<void> {
    this.savedAt = this.clock.now()
    return this.meta.put(META_KEY, Buffer.from(toJson(this.saved)))
  }
}

/** User-Agent patterns; the first match wins. Order matters: Edge's header also names Chrome, and Chrome's also names Safari. */
const PROGRAMS = { Edge: /Edg\w*\//, Firefox: /Firefox|FxiOS/, Chrome: /Chrome|CriOS/, Safari: /Safari/ }
const SYSTEMS = ['Android', 'iPhone', 'iPad', 'Windows', 'Mac', 'Linux']

/** Describes a User-Agent, such as `Firefox on Android`. The result uses only fixed strings, because the header is untrusted. */
export function describeUserAgent(userAgent: string): string {
  const [program = 'a browser'] = Object.entries(PROGRAMS).find(([, sign]) => sign.test(userAgent)) ?? []
  const system = SYSTEMS.find((name) => userAgent.includes(name))
  return system === undefined ? program : `${program} on ${system}`
}
