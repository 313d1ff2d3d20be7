import { appendFileSync } from 'node:fs'
import type { FunctionHandler, NodeSettings } from '../../../src/index.ts'

export const SETTINGS = {
  peerPort: 0,
  facadePort: 0,
  voterPolicy: 'auto',
  remoteExecute: true,
  leaseGating: true,
} as const satisfies NodeSettings

/**
 * The functions of node `name`. Each writes its steps to `journal` at once. The wall clock of the machine orders the
 * lines of all nodes.
 */
export function functionsOf(name: string, journal: string): Readonly<Record<string, FunctionHandler | URL>> {
  const notice = (what: string): void => appendFileSync(journal, `${Date.now()} ${name} ${what}\n`)
  return {
    shout: new URL('./embedding-module.ts', import.meta.url),
    greet: (input: { readonly who: string }, { fencingToken, traceparent }) => {
      notice('greet')
      return { text: `hello ${input.who}`, from: name, fencingToken, traceparent }
    },
    fail: () => {
      throw new RangeError('it cannot be done')
    },
    // On other nodes they never end, and ignore their signal.
    stubborn: () => (name === 'home' ? answer(notice) : forever(notice)),
    blocking: () => (name === 'home' ? answer(notice) : block(notice)),
  }
}

function answer(notice: (what: string) => void): string {
  notice('answer')
  return 'from home'
}

function forever(notice: (what: string) => void): Promise<never> {
  notice('forever')
  return new Promise(() => undefined)
}

function block(notice: (what: string) => void): never {
  for (;;) {
    notice('still')
    const until = performance.now() + 20
    while (performance.now() < until);
  }
}
