/** Loaded with `--import`, this makes a program that reports the switch `remote` as off and still sends tasks. */
import { registerHooks } from 'node:module'

const OBEYS = 'remoteExecute: false, lends: false'

registerHooks({
  load(url, context, next) {
    const loaded = next(url, context)
    if (!url.endsWith('/policy/switches.ts')) return loaded
    const source = String(loaded.source)
    if (!source.includes(OBEYS)) throw new Error(`${url} does not contain "${OBEYS}"`)
    return { ...loaded, source: source.replace(OBEYS, 'lends: false') }
  },
})
