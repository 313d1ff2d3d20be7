/** Loads the parts of the page that the first view does not need. */

import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type * as Later from './later/index.ts'

let loaded: typeof Later | undefined
let loading: Promise<unknown> | undefined

async function load(): Promise<void> {
  const styled = new Promise((onload, onerror) => {
    const link = { rel: 'stylesheet', href: 'later.css', onload, onerror }
    document.head.append(Object.assign(document.createElement('link'), link))
  })
  ;[loaded] = await Promise.all([import('./later/index.ts'), styled])
}

export function LazyViewLoader({
  children,
}: {
  children: (later: typeof Later) => VNode | null
}): VNode | null {
  const [hasTried, setTried] = useState(false)
  useEffect(() => {
    loading ??= load().catch(() => undefined)
    void loading.then(() => setTried(true))
  }, [])
  if (loaded !== undefined) return children(loaded)
  if (!hasTried) return null
  // Offer a reload, because browsers do not retry a failed import and an updated node serves different files.
  return (
    <p class="banner red wide" role="alert">
      This part of the page could not be loaded.{' '}
      <button type="button" onClick={() => location.reload()}>
        Reload
      </button>
    </p>
  )
}
