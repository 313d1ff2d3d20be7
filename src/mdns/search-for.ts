import type { MulticastDns } from 'multicast-dns'
import type { Logger } from '../base/index.ts'
import type { MdnsEndpoint } from './answer-searches.ts'
import { openMdnsSockets, serviceDomainOf } from './sockets.ts'

/** Queries are repeated, because lost multicast packets are not retransmitted. */
const ASK_AGAIN_MS = 500

/** Queries on the interfaces with these addresses, and calls `onFound` for each answer, including duplicates. @returns a function that stops the search. */
export async function browseMdnsService(
  type: string,
  addresses: readonly string[],
  onFound: (found: MdnsEndpoint, name: string) => void,
  logger: Logger,
): Promise<() => void> {
  const list = serviceDomainOf(type)
  const open = new Set<MulticastDns>()
  const close = await openMdnsSockets(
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
