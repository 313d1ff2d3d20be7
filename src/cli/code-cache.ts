/**
 * Caches the compiled code of the bundled command line (ADR 0109). Node.js caches a module before it runs, when none of its functions is
 * compiled yet. This cache is written after a command, so it also has every function that the command called.
 */
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { getCompileCacheDir } from 'node:module'
import { basename, join } from 'node:path'
import { Script } from 'node:vm'
import { crc32 } from 'node:zlib'

/** The file has one line with a checksum, `tag` and `commands`, followed by `code`. V8 itself would crash on damaged code. */
interface CacheFile {
  /** Identifies the version and the flags of V8. */
  readonly tag: string
  /** The commands that have added their functions. */
  readonly commands: readonly string[]
  readonly code: Buffer
}

let loaded: (Omit<CacheFile, 'code'> & { readonly script: Script; readonly path: string }) | undefined

const currentV8Tag = (): string => String(process.getBuiltinModule('node:v8').cachedDataVersionTag())

/** @param url an ASCII file whose name contains a hash of its content, because V8 compares only the length. @returns the script's value. */
export function runCachedScript(url: URL, folder = getCompileCacheDir()): unknown {
  const path = folder && join(folder, `${basename(url.pathname)}.cache`)
  const file = path ? readCacheFile(path) : undefined
  const script = new Script(readFileSync(url, 'latin1'), { filename: url.href, cachedData: file?.code })
  if (path) {
    const { tag, commands } =
      file && !script.cachedDataRejected ? file : { tag: currentV8Tag(), commands: [] }
    loaded = { script, path, tag, commands }
  }
  return script.runInThisContext()
}

/** Adds the functions that have run to the cache, once for each command. Does nothing when the program runs from its sources. */
export function saveCompiledCode(command: string): void {
  if (loaded === undefined || loaded.commands.includes(command)) return
  const { script, path, tag, commands } = loaded
  // A node changes the flags of V8, and the next command would reject code that was saved under them.
  if (tag !== currentV8Tag()) return
  const code = script.createCachedData()
  const header = Buffer.from(`${[crc32(code), tag, ...commands, command].join(' ')}\n`)
  const temporary = `${path}.${process.pid}`
  try {
    try {
      writeFileSync(temporary, Buffer.concat([header, code]), { flag: 'wx', mode: 0o600 })
      renameSync(temporary, path)
    } finally {
      rmSync(temporary, { force: true })
    }
  } catch {
    // A full or read-only disk must not fail the command. The next start is only slower.
  }
}

function readCacheFile(path: string): CacheFile | undefined {
  try {
    const bytes = readFileSync(path)
    const end = bytes.indexOf('\n')
    const [checksum, tag = '', ...commands] = bytes.toString('latin1', 0, end).split(' ')
    const code = bytes.subarray(end + 1)
    return checksum === String(crc32(code)) ? { tag, commands, code } : undefined
  } catch {
    return undefined
  }
}
