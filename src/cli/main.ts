#!/usr/bin/env -S MALLOC_MMAP_THRESHOLD_=1048576 MALLOC_TRIM_THRESHOLD_=131072 node --max-semi-space-size=16 --
/**
 * The entry point for the shell. It has no static imports and uses only old syntax, so that it can report a Node.js that is too old.
 * Without `--` in the shebang line, Node.js would take `--env-file` as its own option.
 */
const OLDEST_NODE = 26

// Without a listener, SIGUSR1 opens a debugger, and rsync sends it to its transport. An old Node.js would refuse `--disable-sigusr1`.
process.on('SIGUSR1', () => undefined)

if (Number.parseInt(process.versions.node, 10) >= OLDEST_NODE) {
  if (!printVersionIfAsked()) {
    keepCompiledCode()
    void import('./program.ts')
  }
} else {
  process.exitCode = 1
  process.stderr.write(
    `populi needs Node.js ${OLDEST_NODE} or newer, and ${process.execPath} is version ${process.versions.node}.\n`,
  )
}

/** Answers a plain `populi version` without loading the program. @returns false if the program must answer, or report an error. */
function printVersionIfAsked(): boolean {
  if (process.argv.length !== 3 || process.argv[2] !== 'version') return false
  const { readFileSync, writeFileSync } = process.getBuiltinModule('node:fs')
  try {
    const { version } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'))
    writeFileSync(1, `populi ${version}\n`)
    return true
  } catch {
    return false
  }
}

/** Enables the compile cache in the user's cache folder. Without such a folder, startup is only slower. */
function keepCompiledCode(): void {
  const { env } = process
  const cache = env['XDG_CACHE_HOME'] || (env['HOME'] && `${env['HOME']}/.cache`)
  if (cache) process.getBuiltinModule('node:module').enableCompileCache(`${cache}/populi`)
}
