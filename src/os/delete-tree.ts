import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

/** Only folders are made writable, because a file may have a hard link that stays. The last way also enters folders that cannot be read. */
const SCRIPT = `rm -rf "$0" || { find "$0" -type d -exec chmod u+rwx {} +; rm -rf "$0"; } ||
{ find "$0" -type d -exec chmod u+rwx {} ';'; rm -rf "$0"; }`

/** Deletes a tree without blocking, also with read-only folders. `rm` follows no link, even one that is swapped in meanwhile. Never rejects. */
export const deleteTree = (path: string): Promise<unknown> =>
  promisify(execFile)('sh', ['-c', `exec 2>/dev/null; ${SCRIPT}`, path]).catch(() => undefined)
