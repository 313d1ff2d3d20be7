import type { Socket } from 'node:net'
import { LIMITS } from '../../../base/index.ts'

const LOOKS = 6

/**
 * Ends a connection on which no byte moves. The usual timeout of a socket would also end one whose process was busy for that long, such as with a disk that
 * takes no more, because it does not wait for the bytes that have arrived meanwhile.
 */
export function endWhenSilent(socket: Pick<Socket, 'bytesRead' | 'bytesWritten' | 'destroy' | 'once'>): void {
  let [moved, silentLooks] = [0, 0]
  const look = setInterval(() => {
    const now = socket.bytesRead + socket.bytesWritten
    silentLooks = now === moved ? silentLooks + 1 : 0
    moved = now
    if (silentLooks === LOOKS) socket.destroy()
  }, LIMITS.filesSilentMsMax / LOOKS)
  socket.once('close', () => clearInterval(look))
}
