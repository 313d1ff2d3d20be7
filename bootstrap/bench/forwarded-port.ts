/** The forwarded port of `bench shell`: a server that sends zeros, and a program that makes its port available as another one. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { pipeline } from 'node:stream/promises'
import { MiB, present } from '../../src/base/index.ts'
import { freePorts, until } from './contestant.ts'

const READY_WITHIN_MS = 30_000
const ZEROS = Buffer.alloc(MiB)

/** The command line that opens the port `here` and leads it to the port `there`. */
export type Forwarder = (here: number, there: number) => readonly string[]

export class ForwardedPort {
  private readonly forwarder: Forwarder
  private readonly server = createServer()
  private program: ChildProcess | undefined
  private port = 0

  /** @param sentMiB what the server sends to each connection. */
  constructor(forwarder: Forwarder, sentMiB: number) {
    this.forwarder = forwarder
    this.server.on('connection', (socket) => {
      // The reader notices that bytes are missing.
      pipeline(new Array<Buffer>(sentMiB).fill(ZEROS), socket).catch(() => undefined)
    })
  }

  async start(): Promise<void> {
    const [here = 0, there = 0] = await freePorts(2)
    await once(this.server.listen(there, '127.0.0.1'), 'listening')
    const [program, ...args] = this.forwarder(here, there)
    this.program = spawn(present(program, 'a program'), args, { stdio: ['ignore', 'ignore', 'inherit'] })
    this.port = here
    await until('the port is forwarded', READY_WITHIN_MS, async () => (await this.download()) > 0)
  }

  /** Reads one connection to its end or failure. @returns the number of bytes. */
  download(): Promise<number> {
    let bytes = 0
    const callback = (count: number): boolean => {
      bytes += count
      return true
    }
    // One buffer for all reads leaves the CPU to the contestant.
    const socket = connect({
      host: '127.0.0.1',
      port: this.port,
      onread: { buffer: Buffer.alloc(MiB), callback },
    })
    return new Promise((resolve) => socket.on('error', () => undefined).on('close', () => resolve(bytes)))
  }

  async end(): Promise<void> {
    this.server.close()
    if (this.program?.kill('SIGTERM') === true) await once(this.program, 'exit')
  }
}
