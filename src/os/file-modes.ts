/** Volumes that ignore `chmod`, as the network volumes of GPU providers do. Every file there is open to all accounts. */
import { chmodSync, linkSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { CodedError, tryOrUndefined } from '../base/index.ts'
import { onOffKind, parseValueOrThrow } from '../base/values/index.ts'

/** How a file system says that it has no hard links or sockets. */
export const UNSUPPORTED_CODES = ['EPERM', 'ENOSYS', 'ENOTSUP', 'EOPNOTSUPP']

/** False if the folder cannot be written. */
export function ignoresModes(folder: string): boolean {
  const path = join(folder, `.populi-mode-${crypto.randomUUID()}`)
  const mode = tryOrUndefined(() => {
    writeFileSync(path, '', { flag: 'wx', mode: 0o600 })
    tryOrUndefined(() => chmodSync(path, 0o600))
    return statSync(path).mode
  })
  tryOrUndefined(() => rmSync(path))
  return ((mode ?? 0) & 0o077) !== 0
}

function lacksHardLinks(folder: string): boolean {
  const path = join(folder, `.populi-link-${crypto.randomUUID()}`)
  try {
    writeFileSync(path, '', { flag: 'wx' })
    linkSync(path, `${path}-2`)
    return false
  } catch (thrown) {
    const { syscall, code = '' } = thrown as NodeJS.ErrnoException
    return syscall === 'link' && UNSUPPORTED_CODES.includes(code)
  } finally {
    for (const one of [path, `${path}-2`]) tryOrUndefined(() => rmSync(one))
  }
}

/**
 * Whether a data directory may be used although it, or a key in it, is open to other accounts. The consent is a variable, because
 * those accounts could write a setting into the directory.
 * @throws CodedError `store.ignores_modes` if `chmod` cannot help, and the owner has not consented; `store.wrong_file_system`
 */
export function isOpenByConsent(folder: string): boolean {
  if (!ignoresModes(folder)) return false
  if (lacksHardLinks(folder))
    throw new CodedError('store.wrong_file_system', { path: folder, feature: 'hard links' })
  const consent = process.env['POPULI_TRUST_VOLUME']?.trim() || 'off'
  if (parseValueOrThrow(onOffKind, 'POPULI_TRUST_VOLUME', consent)) return true
  throw new CodedError('store.ignores_modes', { path: folder })
}
