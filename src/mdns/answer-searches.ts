import type { Logger } from '../base/index.ts'
import { openMdnsSockets, serviceDomainOf } from './sockets.ts'

/** Where a service can be reached: an IPv4 address of this machine, and a port. */
export interface MdnsEndpoint {
  readonly address: string
  readonly port: number
}

/** A short TTL, because the service exists only for minutes. */
const TTL_SECONDS = 10

/**
 * Answers queries for the service on the interfaces with these addresses, and sends no unsolicited announcements.
 * @param name the instance name, which everybody on the network can read.
 * @returns a function that stops answering.
 */
export async function answerMdnsQueries(
  service: { readonly type: string; readonly name: string; readonly places: readonly MdnsEndpoint[] },
  logger: Logger,
): Promise<() => void> {
  const { type, name, places } = service
  const list = serviceDomainOf(type)
  const [instance, host] = [`${name}.${list}`, `${name}.local`]
  const ports = new Map(places.map(({ address, port }) => [address, port]))
  return openMdnsSockets(
    [...ports.keys()],
    (socket, address) =>
      socket.on('query', ({ questions }) => {
        if (!questions.some((asked) => asked.name.toLowerCase() === list)) return
        const record = { ttl: TTL_SECONDS, name: instance }
        socket.respond({
          answers: [{ ...record, name: list, type: 'PTR', data: instance }],
          additionals: [
            { ...record, type: 'SRV', data: { port: ports.get(address) ?? 0, target: host } },
            { ...record, name: host, type: 'A', data: address },
          ],
        })
      }),
    logger,
  )
}
