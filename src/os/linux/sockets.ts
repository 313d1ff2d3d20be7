/** The TCP sockets of this machine and the processes that own them, read from `/proc` (proc_pid_net(5)). */

import { readFileSync } from 'node:fs'
import { readdir, readFile, readlink } from 'node:fs/promises'
import type { Socket } from 'node:net'

/** Addresses are hexadecimal, as the kernel writes them on little-endian machines. */
interface SocketEnd {
  readonly address: string
  readonly port: number
}

interface TcpSocket {
  readonly local: SocketEnd
  readonly remote: SocketEnd
  readonly state: string
  readonly hasUnreadBytes: boolean
  readonly uid: number
  readonly inode: string
}

const ESTABLISHED = '01'
const LISTENS = '0A'
const MAPPED = /^0{16}FFFF0000/
const IPV6_LOOPBACK = `${'0'.repeat(24)}01000000`
/** The listen addresses (wildcard and loopback, in kernel hex) that accept connections to 127.0.0.1 or ::1. */
const LOOPBACK = new Set(['00000000', '0100007F', '0'.repeat(32), IPV6_LOOPBACK])

/** `undefined` if `/proc` has no readable socket table. */
async function tcpSockets(pid?: number): Promise<readonly TcpSocket[] | undefined> {
  const [first, second = ''] = await Promise.all(
    ['tcp', 'tcp6'].map((name) =>
      readFile(`/proc/${pid ?? 'self'}/net/${name}`, 'utf8').catch(() => undefined),
    ),
  )
  // A kernel without IPv6 has no `tcp6` file.
  return first === undefined ? undefined : [first, second].flatMap(rowsOf)
}

function rowsOf(table: string): readonly TcpSocket[] {
  const endOf = (text: string): SocketEnd => {
    const [address = '', port = ''] = text.split(':')
    return { address: address.replace(MAPPED, ''), port: Number.parseInt(port, 16) }
  }
  return table
    .trim()
    .split('\n')
    .slice(1)
    .map((line) => {
      const [, local = '', remote = '', state = '', queues = '', , , uid, , inode = ''] = line
        .trim()
        .split(/\s+/)
      return {
        local: endOf(local),
        remote: endOf(remote),
        state,
        hasUnreadBytes: !/:0+$/.test(queues),
        uid: Number(uid),
        inode,
      }
    })
}

/** The inodes of the sockets that listen on loopback, by port; `undefined` if the socket table is unavailable. @param pid selects the network namespace. */
export async function listLoopbackListeners(pid?: number): Promise<ReadonlyMap<number, string> | undefined> {
  const listening = (await tcpSockets(pid))?.filter(
    ({ state, local }) => state === LISTENS && LOOPBACK.has(local.address),
  )
  return listening && new Map(listening.map(({ local, inode }) => [local.port, inode]))
}

/** Whether a port has no listener, listeners on loopback only, or listeners on other addresses. */
export async function readPortExposure(port: number): Promise<'not' | 'on_loopback' | 'beyond_loopback'> {
  const addresses = ((await tcpSockets()) ?? [])
    .filter(({ state, local }) => state === LISTENS && local.port === port)
    .map(({ local }) => local.address)
  if (addresses.length === 0) return 'not'
  const isLoopback = (address: string): boolean => address === IPV6_LOOPBACK || /^\w{6}7F$/.test(address)
  return addresses.every(isLoopback) ? 'on_loopback' : 'beyond_loopback'
}

/** The ports from which clients are connected to the server at `port`. */
export async function clientPortsOf(port: number): Promise<readonly number[]> {
  return ((await tcpSockets()) ?? []).flatMap(({ state, local, remote }) => {
    if (state !== ESTABLISHED) return []
    if (local.port === port) return [remote.port]
    // Also match the client's socket, because the server's socket is not listed if the server runs in a container.
    return remote.port === port && LOOPBACK.has(remote.address) ? [local.port] : []
  })
}

/** Whether the server at `port` has unread input. A connection that it has not accepted has inode 0, and does not count. */
export const portHasUnreadInput = async (port: number): Promise<boolean> =>
  ((await tcpSockets()) ?? []).some(
    ({ state, local, inode, hasUnreadBytes }) =>
      state === ESTABLISHED && local.port === port && inode !== '0' && hasUnreadBytes,
  )

type Connection = Pick<Socket, 'localAddress' | 'localPort' | 'remoteAddress' | 'remotePort'>

/** The uid that owns the other end of a loopback connection; `undefined` if unknown. */
export const findClientUid = async (socket: Connection): Promise<number | undefined> =>
  (await findClientSocket(socket))?.uid

/** The client's socket of a loopback connection; `undefined` once the client has closed it. */
export async function findClientSocket(
  socket: Connection,
): Promise<Pick<TcpSocket, 'uid' | 'inode'> | undefined> {
  const isAt = (end: SocketEnd, address = '', port = 0): boolean =>
    end.port === port && end.address === hexOf(address)
  // Skip sockets with inode 0: they are closed, and the kernel lists them as owned by root.
  return (await tcpSockets())?.find(
    ({ inode, local, remote }) =>
      inode !== '0' &&
      isAt(local, socket.remoteAddress, socket.remotePort) &&
      isAt(remote, socket.localAddress, socket.localPort),
  )
}

function hexOf(address: string): string | undefined {
  if (address === '::1') return IPV6_LOOPBACK
  const bytes = /^(?:::ffff:)?(127\.[\d.]+)$/.exec(address)?.[1]?.split('.').map(Number)
  return bytes && Buffer.from(bytes.reverse()).toString('hex').toUpperCase()
}

/** Finds a process that holds the socket. Processes of other accounts cannot be inspected. */
export const findSocketPid = (inode: string | undefined): Promise<number | undefined> =>
  findHolder(inode, async () => true)

/** Whether a process in our pid namespace holds the socket. No process can leave its pid namespace. */
export async function isSocketInOwnPidNamespace(inode: string): Promise<boolean> {
  const namespaceOf = (pid: string) => readlink(`/proc/${pid}/ns/pid`).catch(() => undefined)
  const own = await namespaceOf('self')
  if (own === undefined) return false
  return (await findHolder(inode, async (pid) => (await namespaceOf(pid)) === own)) !== undefined
}

async function findHolder(
  inode: string | undefined,
  counts: (pid: string) => Promise<boolean>,
): Promise<number | undefined> {
  const socket = `socket:[${inode}]`
  for (const pid of await readdir('/proc').catch(() => [])) {
    if (!/^\d+$/.test(pid) || !(await counts(pid))) continue
    const files = await readdir(`/proc/${pid}/fd`).catch(() => [])
    const links = await Promise.all(files.map((file) => readlink(`/proc/${pid}/fd/${file}`).catch(() => '')))
    if (links.includes(socket)) return Number(pid)
  }
  return undefined
}

/** The program that has the socket, such as `python3 (pid 4242)`. */
export async function describeSocketHolder(inode: string | undefined): Promise<string> {
  const pid = await findSocketPid(inode)
  if (pid === undefined) return 'another program'
  if (pid === process.pid) return 'populi'
  const name = (await readFile(`/proc/${pid}/comm`, 'utf8').catch(() => 'a program')).trim()
  // Node.js processes appear under their main thread's name, `MainThread`.
  return `${name === 'MainThread' ? 'node' : name} (pid ${pid})`
}

/** Matches the abstract sockets of X11 and D-Bus. Through them, any process of the account can start programs or inject keystrokes. */
const DESKTOP_SOCKET = / (@\S*(?:\.X11-unix\/|dbus-)\S*)$/m

/** Finds an abstract X11 or D-Bus socket. It has no file to hide, so every process in the network namespace can connect to it. */
export const findDesktopSocket = (table = readFileSync('/proc/self/net/unix', 'utf8')): string | undefined =>
  DESKTOP_SOCKET.exec(table)?.[1]
