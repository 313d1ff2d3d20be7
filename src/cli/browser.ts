/** Opens a link in the browser of this machine's desktop. */
import { spawn } from 'node:child_process'

/** An opener that fails does so at once. One that starts the browser itself may run until the browser is closed. */
const FAILS_WITHIN_MS = 1500

/** @returns whether a browser seems to have taken it. */
export function openInBrowser(link: string): Promise<boolean> {
  return new Promise((resolve) => {
    setTimeout(resolve, FAILS_WITHIN_MS, true)
    spawn('xdg-open', [link], { stdio: 'ignore', detached: true })
      .on('error', () => resolve(false))
      .on('exit', (code) => resolve(code === 0))
      .unref()
  })
}
