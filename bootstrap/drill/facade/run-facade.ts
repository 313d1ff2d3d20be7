/**
 * Old clients send all kinds of requests to three nodes, while the leader is killed every five seconds. The answers
 * must be possible for a single server that never dies.
 */

import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { present, Random } from '../../../src/base/index.ts'
import { PopuliCluster } from '../../bench/populi-cluster.ts'
import { controlClient } from '../../testbeds/control-client.ts'
import type { DemoNode } from '../../testbeds/demo-node.ts'
import { HttpClient } from '../../testbeds/legacy/http-client.ts'
import { LegacyClient } from '../../testbeds/legacy/legacy-client.ts'
import { until } from '../waiting.ts'
import { checkLeases } from './check-leases.ts'
import { checkMembers } from './check-members.ts'
import { checkRows } from './check-rows.ts'
import { checkStatuses } from './check-statuses.ts'
import type { Remains, Requests, Told } from './history.ts'
import type { Stage } from './player.ts'
import { Guest, Holder, RECEIVER, Sender, Worker } from './players.ts'

const KILL_EACH_MS = 5000
/** Time that a service manager needs to restart a process. */
const RESTART_MS = 200
const ELECTED_WITHIN_MS = 60_000
/** Short, so that abandoned leases and claims expire many times. */
const TTL_MS = 2000
const UNAVAILABLE_PERCENT_MAX = 5
const PAGE = 256

interface FacadeInit {
  /** Must be on a disk. */
  readonly folder: string
  readonly forMs: number
  readonly seed: number
  readonly say: (line: string) => void
}

export interface FacadeVerdict {
  readonly ok: boolean
  readonly seed: number
  readonly kills: number
  /** Answers, and connections that were lost with their node. */
  readonly requests: number
  readonly lost: number
  readonly unavailablePercent: number
  readonly messages: number
  readonly leases: number
  readonly violations: readonly string[]
}

export async function drillFacade({ folder, forMs, seed, say }: FacadeInit): Promise<FacadeVerdict> {
  const cluster = new PopuliCluster(folder, 3, { POPULI_LEASE_TTL_MS: String(TTL_MS) })
  try {
    await cluster.start()
    const servers = await Promise.all(cluster.nodes.map(({ dataDir }) => facadeOf(dataDir)))
    const over = new AbortController()
    const requests: Requests = { answered: 0, unavailable: 0, lost: 0 }
    const history: Told[] = []
    const stage: Stage = { servers, history, requests, ttlMs: TTL_MS, over: over.signal }
    const playing = play(stage, new Random(seed))
    const kills = await killLeaders(cluster, forMs, say)
    over.abort()
    await playing
    await cluster.healthy()
    const remains = await Promise.all(servers.map((server, index) => remainsAt(`node ${index}`, server)))
    // Stored beside the logs of the nodes, to investigate violations.
    await writeFile(join(folder, 'history.jsonl'), history.map((one) => `${JSON.stringify(one)}\n`).join(''))
    return verdictOf(stage, remains, { seed, kills })
  } finally {
    await cluster.end()
  }
}

async function play(stage: Stage, random: Random): Promise<void> {
  const players = [
    ...['s1', 's2'].map((name) => new Sender(name, stage, random.fork())),
    ...['w1', 'w2', 'w3'].map((name) => new Worker(name, stage, random.fork())),
    ...['h1', 'h2', 'h3', 'h4'].map((name) => new Holder(name, stage, random.fork())),
    new Guest('g1', stage, random.fork()),
  ]
  await Promise.all(players.map((player) => player.play()))
}

/** Kills each new leader, even if the previous one has not returned to the group yet. @returns the number of kills. */
async function killLeaders({ nodes }: PopuliCluster, forMs: number, say: FacadeInit['say']): Promise<number> {
  const endMs = performance.now() + forMs
  let kills = 0
  while (performance.now() < endMs) {
    const nextMs = performance.now() + KILL_EACH_MS
    const leader = await leaderOf(nodes)
    await leader.end('SIGKILL')
    kills += 1
    say(`kill ${kills}: ${leader.name}, the leader`)
    await sleep(RESTART_MS)
    await leader.up()
    await sleep(Math.max(0, nextMs - performance.now()))
  }
  return kills
}

/** The node that reports itself as leader. */
async function leaderOf(nodes: readonly DemoNode[]): Promise<DemoNode> {
  let leader: DemoNode | undefined
  await until('a node leads', ELECTED_WITHIN_MS, async () => {
    const all = await Promise.all(nodes.map(({ dataDir }) => controlClient(dataDir).status()))
    leader = nodes.find((_, index) => all[index]?.authority.role === 'leader')
    return leader !== undefined
  })
  return present(leader, 'a leader')
}

async function facadeOf(dataDir: string): Promise<HttpClient> {
  const { facadeUrls } = await controlClient(dataDir).status()
  return new HttpClient(present(facadeUrls[0], 'a façade'))
}

async function remainsAt(node: string, server: HttpClient): Promise<Remains> {
  const client = new LegacyClient((ask) => server.send(ask))
  const rows: { id: number; text: string }[] = []
  for await (const page of client.pages(RECEIVER, PAGE))
    rows.push(...page.map(({ id, payload }) => ({ id, text: payload })))
  const { nodes } = await client.listNodes()
  server.close()
  return { node, rows, members: nodes.map(({ id }) => id) }
}

function verdictOf(
  { history, requests }: Stage,
  remains: readonly Remains[],
  { seed, kills }: { readonly seed: number; readonly kills: number },
): FacadeVerdict {
  const unavailablePercent = Number(((100 * requests.unavailable) / requests.answered).toFixed(2))
  const violations = [
    ...checkStatuses(history, TTL_MS),
    ...checkRows(history, remains, TTL_MS),
    ...checkLeases(history, TTL_MS),
    ...checkMembers(history, remains),
    ...(unavailablePercent > UNAVAILABLE_PERCENT_MAX
      ? [`${unavailablePercent} % of the answers were 503, at most ${UNAVAILABLE_PERCENT_MAX} % are allowed`]
      : []),
  ]
  return {
    ok: violations.length === 0,
    seed,
    kills,
    requests: requests.answered,
    lost: requests.lost,
    unavailablePercent,
    messages: history.filter(({ what }) => what === 'deliver').length,
    leases: history.filter(({ what, status }) => what === 'grant' && status === 200).length,
    violations,
  }
}
