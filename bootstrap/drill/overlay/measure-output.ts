/** Compares the output of a task on the rented machine with plain TCP through the same tunnel. The two take turns. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { median, rounded } from '../../bench/stats.ts'
import { type HostName, on, overlayOf, prefixOf } from './overlay-network.ts'
import type { OverlayWorld } from './overlay-world.ts'

const PLAIN_TCP = fileURLToPath(new URL('./plain-tcp.ts', import.meta.url))
const BYTES = 50_000_000
const TURNS = 3
const LINE_MBIT_PER_S = 100

export async function measureOutput(world: OverlayWorld, say: (text: string) => void): Promise<void> {
  await on('box', `tc qdisc add dev eth0 root tbf rate ${LINE_MBIT_PER_S}mbit burst 64k latency 50ms`)
  say(`at ${LINE_MBIT_PER_S} Mbit/s, ${await compare(world)}`)
  await on('box', 'tc qdisc del dev eth0 root')
  // The tunnel is then as fast as the cores allow, and the nodes compete with it for them.
  say(`without a limit, ${await compare(world)}`)
}

async function compare(world: OverlayWorld): Promise<string> {
  const sender = startPlainTcp('box', 'send')
  const fetcher = startPlainTcp('desk', 'fetch', String(await once(sender.stdout, 'data')))
  const plain: number[] = []
  const task: number[] = []
  for (let turn = 0; turn <= TURNS; turn += 1) {
    fetcher.stdin.write('\n')
    plain.push(await megabytesPerSecond(once(fetcher.stdout, 'data')))
    task.push(await megabytesPerSecond(world.prints('desk', 'box', BYTES)))
  }
  for (const child of [fetcher, sender]) child.kill()
  // In the first turn, TCP finds out what the line carries.
  const [ours, theirs] = [median(task.slice(1)), median(plain.slice(1))]
  return `output of box arrives with ${rounded(ours, 1)} MB/s and plain TCP with ${rounded(theirs, 1)} MB/s: ${Math.round((100 * ours) / theirs)} %`
}

function startPlainTcp(host: HostName, role: string, port = '') {
  const [program = '', ...args] = [...prefixOf(host), process.execPath, PLAIN_TCP]
  return spawn(program, [...args, role, overlayOf('box'), `${BYTES}`, port], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
}

async function megabytesPerSecond(transfer: Promise<unknown>): Promise<number> {
  const startedAt = performance.now()
  await transfer
  return BYTES / 1000 / (performance.now() - startedAt)
}
