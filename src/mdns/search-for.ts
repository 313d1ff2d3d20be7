import type { MulticastDns } from 'multicast-dns'
import type { Logger } from '../base/index.ts'
import type { Place } from './answer-searches.ts'
import { listOf, openSockets } from './sockets.ts'

/** Multicast is not repeated by the network when it is lost. */
const ASK_AGAIN_MS = 500

/**
 * Asks on the interfaces that have these addresses, and calls `onFound` for each answer, also for one that came before.
 * @returns a function that ends it.
 */
export async function searchFor(
  type: string,
  addresses: readonly string[],
  onFound: (found: Place, name: string) => void,
  logger: Logger,
): Promise<() => void> {
  const list = listOf(type)
  const open = new Set<MulticastDns>()
  const close = await openSockets(
    addresses,
    (socket) => {
      open.add(socket)
      socket.on('response', ({ answers, additionals }, { address }) => {
        for (const record of [...answers, ...additionals])
          if (record.type === 'SRV' && record.name.endsWith(`.${list}`))
            onFound({ address, port: record.data.port }, record.name.slice(0, -list.length - 1))
      })
      socket.query(list, 'PTR')
    },
    logger,
  )
  const timer = setInterval(() => {
    for (const socket of open) socket.query(list, 'PTR')
  }, ASK_AGAIN_MS)
  return () => {
    clearInterval(timer)
    close()
  }
}
