/** What can be known of a browser that signs in. */
import { readFile } from 'node:fs/promises'
import type { PageRequest } from '../../http/page/index.ts'

/** Each browser also names those further down, so the order matters. */
const PROGRAMS = { Edge: /Edg\w*\//, Firefox: /Firefox|FxiOS/, Chrome: /Chrome|CriOS/, Safari: /Safari/ }
const SYSTEMS = ['Android', 'iPhone', 'iPad', 'Windows', 'Mac', 'Linux']

/** Such as `Firefox on Android`. The name is made of our own words, because the header can contain anything. */
export function browserName(userAgent: string): string {
  const [program = 'a browser'] = Object.entries(PROGRAMS).find(([, sign]) => sign.test(userAgent)) ?? []
  const system = SYSTEMS.find((name) => userAgent.includes(name))
  return system === undefined ? program : `${program} on ${system}`
}

/** 127.0.0.1 with a port, as `/proc/net/tcp` writes it on little-endian machines. */
const loopback = (port = 0): string => `0100007F:${port.toString(16).toUpperCase().padStart(4, '0')}`
/** The kernel lists a closed socket as one of root. */
const ESTABLISHED = '01'

/** The account that has the other end of a connection on loopback; `undefined` when the kernel does not tell. */
export async function accountOf(socket: PageRequest['socket']): Promise<number | undefined> {
  if (socket.remoteAddress !== '127.0.0.1') return undefined
  const table = await readFile('/proc/net/tcp', 'utf8').catch(() => '')
  const ends = ` ${loopback(socket.remotePort)} ${loopback(socket.localPort)} ${ESTABLISHED} `
  const row = table.split('\n').find((line) => line.includes(ends))
  return row === undefined ? undefined : Number(row.trim().split(/\s+/)[7])
}
