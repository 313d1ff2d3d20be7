/** Hooks for the values that change by themselves: the node's responses, the time, and the URL. */

import { useLayoutEffect, useState } from 'preact/hooks'
import type { PageCalls } from '../spec.ts'
import { call, type Failure } from './calls.ts'

const POLL_MS = 2000
const PAUSE_MS_MIN = 500
const TICK_MS = 1000
/** A phone that changes its network never hears that a connection is dead. A node without a leader answers in two seconds. */
const TIMEOUT_MS = 6000
const CHANGED = 'populi-changed'

interface Live<Name extends keyof PageCalls> {
  /** The last one that came, also when a later call has failed. */
  readonly value?: PageCalls[Name]['gets']
  readonly failure?: Failure | undefined
  readonly heardAt: number
}

/** Makes every `useLive` poll at once. */
export const refresh = (): void => void document.dispatchEvent(new Event(CHANGED))

/** Polls while the tab is visible, so a hidden tab costs the mesh nothing. */
export function useLive<Name extends keyof PageCalls>(name: Name, asks: PageCalls[Name]['asks']): Live<Name> {
  const [live, setLive] = useState<Live<Name>>({ heardAt: 0 })
  useLayoutEffect(() => {
    let timer = 0
    let newest = 0
    let failedFrom: number | undefined
    let report: PageCalls['look']['asks'] = {}
    const ask = async (): Promise<void> => {
      const [turn, from] = [++newest, Date.now()]
      const { value, failure } = await call(name, { ...asks, ...report }, TIMEOUT_MS)
      if (turn !== newest) return
      report = value !== undefined && failedFrom !== undefined ? { backAfterMs: Date.now() - failedFrom } : {}
      failedFrom = value === undefined ? from : undefined
      setLive((last) => (value === undefined ? { ...last, failure } : { value, heardAt: Date.now() }))
      const pauseMs = Math.min(POLL_MS, POLL_MS - (Date.now() - from))
      timer = window.setTimeout(askIfSeen, Math.max(PAUSE_MS_MIN, pauseMs))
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

/** Renders again every second, because ages advance even when no response comes. */
export function useNow(): number {
  const [, setTick] = useState(0)
  useLayoutEffect(() => {
    const timer = setInterval(() => document.hidden || setTick(Date.now()), TICK_MS)
    return () => clearInterval(timer)
  }, [])
  return Date.now()
}

export const linkTo = (kind: 'machine' | 'task', id: string): string => `#${kind}=${encodeURIComponent(id)}`

/** The open machine or task is kept in the URL, so that the back button of a phone closes it. */
export function useOpened(): readonly [opened: URLSearchParams, close: () => void] {
  const [hash, setHash] = useState(location.hash)
  useLayoutEffect(() => {
    const follow = (): void => setHash(location.hash)
    addEventListener('hashchange', follow)
    return () => removeEventListener('hashchange', follow)
  }, [])
  const close = (): void => {
    history.replaceState(null, '', location.pathname)
    setHash('')
  }
  return [new URLSearchParams(hash.slice(1)), close]
}
