import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

/** Deletes a tree without blocking, also with read-only folders. `rm` follows no link, even one that is swapped in meanwhile. Never rejects. */
export const deleteTree = (path: string): Promise<unknown> =>
  promisify(execFile)('sh', [
    '-c',
    'rm -rf "$0" 2>/dev/null || { chmod -R u+rwx "$0"; rm -rf "$0"; }',
    path,
  ]).catch(() => undefined)
