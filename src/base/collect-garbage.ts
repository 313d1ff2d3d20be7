// biome-ignore-all lint/style/noRestrictedGlobals: no decision depends on it, and it is loaded only in processes that need it.
/** Runs V8's garbage collector now. Starting Node.js with `--expose-gc` would also work, but that disables its built-in code cache and slows down startup. */
let own: typeof globalThis.gc

export function collectGarbage(how: NodeJS.GCOptions): void {
  if (globalThis.gc === undefined) own ??= exposed()
  const collect = globalThis.gc ?? own
  collect?.(how)
}

/** Obtains `gc` at run time, by creating a VM context while `--expose-gc` is temporarily set. */
function exposed(): typeof globalThis.gc {
  const { setFlagsFromString } = process.getBuiltinModule('node:v8')
  setFlagsFromString('--expose-gc')
  const collect: unknown = process.getBuiltinModule('node:vm').runInNewContext('gc')
  setFlagsFromString('--no-expose-gc')
  // Few objects survive a forced minor collection, so waking V8's helper threads would take more time than it saves.
  setFlagsFromString('--no-parallel-scavenge')
  return collect as typeof globalThis.gc
}
