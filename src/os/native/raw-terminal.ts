import koffi from 'koffi'

const TCSADRAIN = 1

/** `struct termios` has 60 bytes on Linux, and 72 on macOS. */
const TERMIOS_BYTES = 128

/** Sets full raw mode and returns a function that undoes it. Node's raw mode still turns LF into CRLF, which garbles programs like tmux. */
export function enableRawMode(descriptor: number): () => void {
  const library = koffi.load(null)
  const get = library.func('tcgetattr', 'int', ['int', 'void *'])
  const set = library.func('tcsetattr', 'int', ['int', 'int', 'void *'])
  const [before, raw] = [Buffer.alloc(TERMIOS_BYTES), Buffer.alloc(TERMIOS_BYTES)]
  get(descriptor, before)
  get(descriptor, raw)
  library.func('cfmakeraw', 'void', ['void *'])(raw)
  set(descriptor, TCSADRAIN, raw)
  return () => set(descriptor, TCSADRAIN, before)
}
