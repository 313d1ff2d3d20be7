/**
 * Makes a process of populi believe that it runs on macOS. It is loaded with `--import`, in a mount namespace without `/proc` and
 * `/sys` (`mac.ts`).
 */
import koffi from 'koffi'
// The modules with machine code choose their binary by the platform, so they are loaded first.
import 'classic-level'

const ONLY_LINUX = ['pipe2', 'tee', 'prctl', 'renameat2', 'syncfs', 'syscall']
const TERMIOS_BYTES = 72
const AT_FDCWD = -100
/** `RENAME_SWAP` and `RENAME_EXCL` of macOS, with their numbers on Linux. */
const RENAME_FLAGS: Readonly<Record<number, number>> = { 2: 2, 4: 1 }

const library = koffi.load(null)

function func(name: string, result: string, args: string[]): unknown {
  if (ONLY_LINUX.includes(name)) throw new Error(`Cannot find function '${name}' in shared library`)
  if (name === 'renamex_np') {
    const rename = library.func('renameat2', 'int', ['int', 'str', 'int', 'str', 'uint'])
    return (from: string, to: string, flags: number) =>
      rename(AT_FDCWD, from, AT_FDCWD, to, RENAME_FLAGS[flags])
  }
  const call = library.func(name, result, args)
  if (name !== 'tcgetattr') return call
  return (descriptor: number, settings: Buffer) => call(descriptor, settings.fill(0, 0, TERMIOS_BYTES))
}

Object.assign(koffi, { load: () => ({ func }) })
Object.defineProperty(process, 'platform', { value: 'darwin' })
// On Linux, Node.js reads this from /proc.
process.memoryUsage.rss = () => 100 * 2 ** 20
