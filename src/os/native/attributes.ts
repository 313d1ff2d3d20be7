/** Extended attributes, which on Linux include a file's access list. Node.js has no calls for them. */
import koffi from 'koffi'
import { KiB } from '../../base/index.ts'

/** Linux's limit for a value, and for the list of names. */
const BYTES_MAX = 64 * KiB
/** Not `security.capability`, which the kernel itself drops when a file is written. */
const COPIED = /^(user\.|system\.posix_acl_access$)/

type AttributeCopier = (from: string, to: string) => void

/** The returned function skips what it cannot copy, and does nothing on other systems than Linux. */
export function loadAttributeCopier(): AttributeCopier {
  if (process.platform !== 'linux') return () => undefined
  try {
    const library = koffi.load(null)
    const list = library.func('llistxattr', 'long', ['str', 'void *', 'size_t'])
    const get = library.func('lgetxattr', 'long', ['str', 'str', 'void *', 'size_t'])
    const set = library.func('lsetxattr', 'int', ['str', 'str', 'void *', 'size_t', 'int'])
    const buffer = Buffer.alloc(BYTES_MAX)
    return (from, to) => {
      const names = buffer.toString('utf8', 0, Math.max(0, Number(list(from, buffer, BYTES_MAX)))).split('\0')
      for (const name of names.filter((one) => COPIED.test(one))) {
        const bytes = Number(get(from, name, buffer, BYTES_MAX))
        if (bytes >= 0) set(to, name, buffer, bytes, 0)
      }
    }
  } catch {
    // koffi does not support this system.
    return () => undefined
  }
}
