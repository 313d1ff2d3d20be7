/** Passes variables to a container's shell through a named pipe, which keeps them off the disk and out of process listings. */
import { constants, openSync } from 'node:fs'
import { Socket } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'

const POLL_MS = 10

/** Writes `text` once the container's shell opens the pipe. Gives up if the pipe is deleted or `ended` aborts. */
export async function writeToNamedPipe(path: string, text: string, ended: AbortSignal): Promise<void> {
  while (!ended.aborted) {
    try {
      const fd = openSync(path, constants.O_WRONLY | constants.O_NONBLOCK)
      const pipe = new Socket({ fd, readable: false, writable: true })
      // Write errors are ignored, because a reader that died shows up in the command's exit status.
      pipe.on('error', () => undefined).end(text, () => pipe.destroy())
      return
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return
    }
    await pause(POLL_MS)
  }
}
