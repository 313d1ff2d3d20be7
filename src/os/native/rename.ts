/** Renames that never replace a file, or that exchange two. Node.js offers neither. */
import { getSystemErrorName } from 'node:util'
import koffi from 'koffi'

/** As in fcntl.h and stdio.h. */
const AT_FDCWD = -100
const [RENAME_NOREPLACE, RENAME_EXCHANGE] = [1, 2]
const [RENAME_SWAP, RENAME_EXCL] = [2, 4]
export type NativeRename = (from: string, to: string, how: 'new' | 'exchange') => string | undefined

/** Binds the C library's rename call. The returned function yields the errno name on failure and `undefined` on success. */
export function loadNativeRename(): NativeRename {
  try {
    const library = koffi.load(null)
    const call =
      process.platform === 'darwin'
        ? library.func('renamex_np', 'int', ['str', 'str', 'uint'])
        : library.func('renameat2', 'int', ['int', 'str', 'int', 'str', 'uint'])
    return (from, to, how) => {
      const status =
        process.platform === 'darwin'
          ? call(from, to, how === 'new' ? RENAME_EXCL : RENAME_SWAP)
          : call(AT_FDCWD, from, AT_FDCWD, to, how === 'new' ? RENAME_NOREPLACE : RENAME_EXCHANGE)
      return status === 0 ? undefined : getSystemErrorName(-koffi.errno())
    }
  } catch {
    // This system has no such call, or koffi does not support it.
    return () => 'ENOSYS'
  }
}
