/** The dashboard's API client: calls the node, and stores the browser's sign-in key. */
import type { DashboardApi } from '../spec.ts'

export interface PageCallFailure {
  /** The node's error code. Absent if the node did not respond. */
  readonly code?: string
  readonly message: string
  readonly hint: string
}

export type PageCallResult<Name extends keyof DashboardApi> =
  | { readonly value: DashboardApi[Name]['gets']; readonly failure?: undefined }
  | { readonly value?: undefined; readonly failure: PageCallFailure }

const KEY_NAME = 'populi-key'
/** The default timeout of an API call. It allows for stopping a task that ignores its first signal. */
const TIMEOUT_MS = 15_000
const NO_ANSWER: PageCallFailure = {
  message: 'the node behind this page does not answer',
  hint: 'the page goes on when it is back; `populi up` on its machine starts it',
}

/** In-memory fallback for browsers that block `localStorage`. It lasts as long as the tab. */
let keyOfTab = ''

function storedKey(): string {
  try {
    return localStorage.getItem(KEY_NAME) ?? keyOfTab
  } catch {
    return keyOfTab
  }
}

/** Calls the node's dashboard API. Never rejects: errors are returned as `failure`. */
export async function callNode<Name extends keyof DashboardApi>(
  name: Name,
  asks: DashboardApi[Name]['asks'],
  timeoutMs = TIMEOUT_MS,
): Promise<PageCallResult<Name>> {
  try {
    const response = await fetch(`api/${name}`, {
      method: 'POST',
      headers: { 'x-populi-key': storedKey() },
      body: JSON.stringify(asks),
      signal: AbortSignal.timeout(timeoutMs),
    })
    const body: unknown = await response.json()
    if (response.ok) return { value: body as DashboardApi[Name]['gets'] }
    // An error without a hint comes from a proxy, not from the node.
    return { failure: 'hint' in (body as object) ? (body as PageCallFailure) : NO_ANSWER }
  } catch {
    return { failure: NO_ANSWER }
  }
}

/** Exchanges a sign-in link's one-time code for a key, and stores the key. @returns the failure, if any. */
export async function signIn(code: string): Promise<PageCallFailure | undefined> {
  const { value, failure } = await callNode('sign-in', { code })
  if (value === undefined) return failure
  try {
    localStorage.setItem(KEY_NAME, value.key)
  } catch {
    keyOfTab = value.key
  }
  return undefined
}
