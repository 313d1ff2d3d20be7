/** The entry point of the dashboard page. This code runs in the browser, and `bootstrap/build/page.ts` bundles it. */
import { h, render } from 'preact'
import { App } from './app.tsx'
import { type PageCallFailure, signIn } from './calls.ts'

const CODE = '#code='

async function show(): Promise<void> {
  let refusal: PageCallFailure | undefined
  if (location.hash.startsWith(CODE)) {
    const code = location.hash.slice(CODE.length)
    history.replaceState(null, '', location.pathname)
    refusal = await signIn(code)
  }
  render(h(App, { refusal }), document.getElementById('page') ?? document.body)
}

// Reload explicitly, because pasting a sign-in link into an open tab changes only the hash.
addEventListener('hashchange', () => location.hash.startsWith(CODE) && location.reload())
void show()
