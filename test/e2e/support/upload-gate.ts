/** Stands between a node and its ollama, and holds an upload at a known byte, so that a fault hits the middle of a copy at any speed. */
import { once } from 'node:events'
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { MiB } from '../../../src/base/index.ts'

export class UploadGate {
  /** The uploads of blobs since `hold`, with the bytes that have passed. */
  uploads: { bytes: number; isOpen: boolean }[] = []
  url = ''
  /** This many further requests find no ollama. */
  absences = 0
  private held: IncomingMessage[] | undefined
  private readonly server = createServer({ requestTimeout: 0 }, (asked, answer) => this.pass(asked, answer))
  private readonly behind: string

  constructor(behind: string) {
    this.behind = behind
  }

  get isHolding(): boolean {
    return (this.held?.length ?? 0) > 0
  }

  async start(): Promise<void> {
    await once(this.server.listen(0, '127.0.0.1'), 'listening')
    this.url = `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`
  }

  /** Uploads stop after their first MiB. */
  hold(): void {
    this.uploads = []
    this.held = []
  }

  release(): void {
    for (const asked of this.held ?? []) asked.resume()
    this.held = undefined
  }

  close(): void {
    this.server.close().closeAllConnections()
  }

  private pass(asked: IncomingMessage, answer: ServerResponse): void {
    if (this.absences > 0) {
      this.absences -= 1
      return void answer.destroy()
    }
    const { method, url = '', headers } = asked
    const onward = request(`${this.behind}${url}`, { method, headers, agent: false }, (response) =>
      response.pipe(answer.writeHead(response.statusCode ?? 0, response.headers)),
    )
    onward.on('error', () => answer.headersSent || answer.destroy())
    const upload = { bytes: 0, isOpen: true }
    // What is left of an earlier test's upload must not count as held.
    const { uploads } = this
    if (method === 'POST' && url.startsWith('/api/blobs/')) this.uploads.push(upload)
    answer.on('close', () => {
      upload.isOpen = false
      onward.destroy()
    })
    asked.on('end', () => onward.end())
    asked.on('data', (chunk: Buffer) => {
      upload.bytes += chunk.length
      onward.write(chunk)
      if (upload.bytes > MiB && uploads === this.uploads) this.held?.push(asked.pause())
    })
  }
}
