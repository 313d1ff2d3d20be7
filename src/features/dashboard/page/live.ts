/** Hooks for the values that change by themselves: the node's responses, the time, and the URL. */

import { useLayoutEffect, useState } from 'preact/hooks'
import type { DashboardApi } from '../spec.ts'
import { callNode, type PageCallFailure } from './calls.ts'

const POLL_MS = 2000
const PAUSE_MS_MIN = 500
const COSTLY_PAUSE_FACTOR = 10
const TICK_MS = 1000
/** The poll timeout, which detects dead connections after a phone changes networks. Even a node without a leader answers within two seconds. */
const TIMEOUT_MS = 6000
const CHANGED = 'populi-changed'

interface Live<Name extends keyof DashboardApi> {
  /** The last successful response, kept even if a later call fails. */
  readonly value?: DashboardApi[Name]['gets']
  readonly failure?: PageCallFailure | undefined
  readonly heardAt: number
}

interface Polling<Name extends keyof DashboardApi> {
  readonly pollMs?: number
  readonly timeoutMs?: number
  /** Set for a call that keeps the node busy: the longer the call takes, the longer the pause before the next poll. */
  readonly isCostly?: boolean
  /** Returns true if the response can no longer change, which stops the polling. */
  readonly isFinal?: (value: DashboardApi[Name]['gets']) => boolean
  /** Returns true if the node has answered in part, so that the next poll follows at once. */
  readonly isPartial?: (value: DashboardApi[Name]['gets']) => boolean
}

/** For the additions to the overview, which search other machines and read output. */
export const BACKGROUND_POLLING = { pollMs: 10_000, timeoutMs: 20_000, isCostly: true }

/** Makes every `usePolledCall` hook poll at once. */
export const refreshPolledCalls = (): void => void document.dispatchEvent(new Event(CHANGED))

/** Polls while the tab is visible, so a hidden tab costs the mesh nothing. */
export function usePolledCall<Name extends keyof DashboardApi>(
  name: Name,
  asks: DashboardApi[Name]['asks'],
  { pollMs = POLL_MS, timeoutMs = TIMEOUT_MS, isCostly, isFinal, isPartial }: Polling<Name> = {},
): Live<Name> {
  const [live, setLive] = useState<Live<Name>>({ heardAt: 0 })
  useLayoutEffect(() => {
    let timer = 0
    let newest = 0
    let failedFrom: number | undefined
    let report: DashboardApi['look']['asks'] = {}
    const ask = async (): Promise<void> => {
      const [turn, from] = [++newest, Date.now()]
      const { value, failure } = await callNode(name, { ...asks, ...report }, timeoutMs)
      if (turn !== newest) return
      report = value !== undefined && failedFrom !== undefined ? { backAfterMs: Date.now() - failedFrom } : {}
      failedFrom = value === undefined ? from : undefined
      setLive((last) => (value === undefined ? { ...last, failure } : { value, heardAt: Date.now() }))
      if (value !== undefined && isFinal?.(value) === true) return left.abort()
      const tookMs = Math.max(0, Date.now() - from)
      const pauseMs = isCostly ? Math.max(pollMs, COSTLY_PAUSE_FACTOR * tookMs) : pollMs - tookMs
      timer = window.setTimeout(askIfSeen, Math.max(PAUSE_MS_MIN, value && isPartial?.(value) ? 0 : pauseMs))
    }
    const askIfSeen = (): void => {
      clearTimeout(timer)
      if (document.hidden) failedFrom = undefined
      else void ask()
    }
    const left = new AbortController()
    for (const event of ['visibilitychange', CHANGED]) document.addEventListener(event, askIfSeen, left)
    void ask()
    return () => {
      newest += 1
      clearTimeout(timer)
      left.abort()
    }
  }, [name, JSON.stringify(asks)])
  return live
}

/** Returns the current time and re-renders every second, so that displayed ages advance even without new responses. */
export function useNow(): number {
  const [, setTick] = useState(0)
  useLayoutEffect(() => {
    const timer = setInterval(() => document.hidden || setTick(Date.now()), TICK_MS)
    return () => clearInterval(timer)
  }, [])
  return Date.now()
}

/** The URL of the present view without a dialog, such as `#view=tasks`. It is empty for the overview. */
const viewHash = (): string => /^#view=\w+/.exec(location.hash)?.[0] ?? ''

export const DIALOGS = ['machine', 'task', 'compare'] as const

export const buildDialogLink = (kind: (typeof DIALOGS)[number], id: string): string =>
  `${viewHash() === '' ? '#' : `${viewHash()}&`}${kind}=${encodeURIComponent(id)}`

/** The view and the open machine or task are kept in the URL, so that the back button of a phone works. */
export function useHashRoute(): readonly [opened: URLSearchParams, close: () => void] {
  const [hash, setHash] = useState(location.hash)
  useLayoutEffect(() => {
    const follow = (): void => setHash(location.hash)
    addEventListener('hashchange', follow)
    return () => removeEventListener('hashchange', follow)
  }, [])
  const close = (): void => {
    history.replaceState(null, '', location.pathname + viewHash())
    setHash(location.hash)
  }
  return [new URLSearchParams(hash.slice(1)), close]
}
