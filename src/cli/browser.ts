/** Opens a link in the browser of this machine's desktop. */
import { spawn } from 'node:child_process'

/** If `xdg-open` has not failed by then, assume success. It fails quickly, but on success may keep running until the browser closes. */
const FAILS_WITHIN_MS = 1500

/** @returns whether a browser seems to have opened the link. */
export function openInBrowser(link: string): Promise<boolean> {
  return new Promise((resolve) => {
    setTimeout(resolve, FAILS_WITHIN_MS, true)
    spawn('xdg-open', [link], { stdio: 'ignore', detached: true })
      .on('error', () => resolve(false))
      .on('exit', (code) => resolve(code === 0))
      .unref()
  })
}
