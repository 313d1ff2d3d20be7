/**
 * Plain TCP, with which the output of a task is compared. `send HOST BYTES` prints its port, and answers each request
 * with that many bytes. `fetch HOST BYTES PORT` makes a request for each line of its input, and prints a line when all
 * has arrived. All requests use one connection, as the tasks between two nodes do.
 */
import { type AddressInfo, connect, createServer } from 'node:net'

const [role, host = '', size, port] = process.argv.slice(2)
const bytes = Number(size)

if (role === 'send') {
  const answer = Buffer.alloc(bytes)
  const server = createServer((socket) => socket.on('data', () => socket.write(answer)))
  server.listen(0, host, () => process.stdout.write(`${(server.address() as AddressInfo).port}\n`))
} else {
  let received = 0
  process.stdin.pipe(connect(Number(port), host)).on('data', (chunk) => {
    received += chunk.length
    if (received % bytes === 0) process.stdout.write('\n')
  })
}
