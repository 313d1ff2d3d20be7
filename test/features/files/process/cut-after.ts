import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { onTestFinished } from 'vitest'

/** A way to `port` that breaks after so many bytes from there. */
export async function cutAfter(port: number, bytes: number): Promise<number> {
  const server = createServer((near) => {
    const far = connect(port, '127.0.0.1')
    let left = bytes
    far.on('data', (chunk: Buffer) => {
      near.write(chunk.subarray(0, left))
      left -= chunk.length
      if (left > 0) return
      far.destroy()
      near.destroySoon()
    })
    near.on('data', (chunk) => far.write(chunk))
    for (const end of [near, far]) end.on('error', () => undefined)
    near.on('close', () => far.destroy())
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => void server.close())
  return (server.address() as AddressInfo).port
}
