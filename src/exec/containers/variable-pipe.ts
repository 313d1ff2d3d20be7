/** Passes variables to the shell of a container through a named pipe, so that they are on no disk and in no list of processes. */
import { constants, openSync } from 'node:fs'
import { Socket } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'

const POLL_MS = 10

/** Waits until the shell opens the pipe, or the gate is gone. */
export async function writeWhenRead(path: string, text: string, ended: AbortSignal): Promise<void> {
  while (!ended.aborted) {
    try {
      const fd = openSync(path, constants.O_WRONLY | constants.O_NONBLOCK)
      const pipe = new Socket({ fd, readable: false, writable: true })
      // A reader that has gone away shows in the end of the command.
      pipe.on('error', () => undefined).end(text, () => pipe.destroy())
      return
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return
    }
    await pause(POLL_MS)
  }
}
