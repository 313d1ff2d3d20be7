import { once } from 'node:events'
import { connect } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import type { TreeSource } from '../../../../src/features/files/process/transfer/served-tree.ts'
import { TreeServer } from '../../../../src/features/files/process/transfer/tree-server.ts'

async function isOpen(host: string, port: number): Promise<boolean> {
  const socket = connect(port, host)
  const isConnected = await once(socket, 'connect').then(
    () => true,
    () => false,
  )
  socket.destroy()
  return isConnected
}

test('files are served on loopback and where the node listens, and follow a change', async () => {
  const server = new TreeServer()
  server.listenOn(['127.0.0.2'])
  const { id, port } = await server.serve({} as TreeSource)
  onTestFinished(() => server.stopServing(id))
  const open = () => Promise.all([1, 2, 3].map((last) => isOpen(`127.0.0.${last}`, port)))
  expect(await open()).toEqual([true, true, false])
  server.listenOn(['127.0.0.3'])
  await expect.poll(open).toEqual([true, false, true])
})
