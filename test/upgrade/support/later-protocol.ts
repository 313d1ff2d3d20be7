/** Loaded before the program, it makes today's sources a program of version 9.0.0 with the next protocol number. */
import { registerHooks } from 'node:module'

registerHooks({
  load(url, context, next) {
    const loaded = next(url, context)
    const source = String(loaded.source)
    if (url.endsWith('/src/base/protocol.ts'))
      return { ...loaded, source: source.replace('const PROTOCOL_NUMBER = ', '$&1 + ') }
    if (url.endsWith('/src/net/greeting.ts'))
      return { ...loaded, source: source.replace(/populi\/\$\{version\}/, 'populi/9.0.0') }
    return loaded
  },
})
