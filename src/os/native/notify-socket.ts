/**
 * Sends messages to the service manager that started this process (sd_notify(3)). Node.js has no datagram sockets for
 * unix addresses, so this calls the C library. Only a node that a service manager has started loads this file.
 */
import koffi from 'koffi'

const AF_UNIX = 1
const SOCK_DGRAM_CLOEXEC = 2 | 0o2000000
const MSG_NOSIGNAL = 0x4000
const FAMILY_BYTES = 2

type Call = (...args: readonly unknown[]) => number

export class SystemdNotifySocket {
  private readonly send: (message: Buffer) => void

  /** @param path as in `NOTIFY_SOCKET`: a path, or `@` and an abstract name. @throws when the system has no FFI. */
  constructor(path: string) {
    const library = koffi.load(null)
    const socket = library.func('socket', 'int', ['int', 'int', 'int']) as Call
    const sendto = library.func('sendto', 'long', [
      'int',
      'void *',
      'size_t',
      'int',
      'void *',
      'uint',
    ]) as Call
    const address = socketAddress(path)
    const fd = socket(AF_UNIX, SOCK_DGRAM_CLOEXEC, 0)
    // The result is ignored: the node keeps running even if the service manager has stopped listening.
    this.send = (message) => void sendto(fd, message, message.length, MSG_NOSIGNAL, address, address.length)
  }

  /** Sends a status notification to the service manager. @param fields such as `READY: 1`. */
  tell(fields: Readonly<Record<string, string | number>>): void {
    const lines = Object.entries(fields).map(
      ([name, value]) => `${name}=${String(value).replaceAll('\n', ' ')}`,
    )
    this.send(Buffer.from(lines.join('\n')))
  }
}

/** `struct sockaddr_un`. An abstract name begins with a zero byte, and has no terminating zero, which would become part of the name. */
function socketAddress(path: string): Buffer {
  const family = Buffer.alloc(FAMILY_BYTES)
  new Uint16Array(family.buffer, family.byteOffset, 1)[0] = AF_UNIX
  return Buffer.concat([family, Buffer.from(path.startsWith('@') ? `\0${path.slice(1)}` : `${path}\0`)])
}
