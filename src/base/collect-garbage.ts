// biome-ignore-all lint/style/noRestrictedGlobals: no decision depends on it, and it is loaded only in processes that need it.
/**
 * Runs V8's garbage collector now. The flag `--expose-gc` of Node.js would offer the same, but a process that is started with it ignores the compiled
 * code that Node.js brings, and starts later.
 */
let own: typeof globalThis.gc

export function collectGarbage(how: NodeJS.GCOptions): void {
  if (globalThis.gc === undefined) own ??= exposed()
  const collect = globalThis.gc ?? own
  collect?.(how)
}

/** A context that is made while the flag is set has the function. */
function exposed(): typeof globalThis.gc {
  const { setFlagsFromString } = process.getBuiltinModule('node:v8')
  setFlagsFromString('--expose-gc')
  const collect: unknown = process.getBuiltinModule('node:vm').runInNewContext('gc')
  setFlagsFromString('--no-expose-gc')
  // Little survives these collections, so helper threads cost more to wake than they save.
  setFlagsFromString('--no-parallel-scavenge')
  return collect as typeof globalThis.gc
}
