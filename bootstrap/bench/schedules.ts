/**
 * `bench schedules`: the time from a due time to the start of its command, and the same when the leader is killed at the due time.
 * The command writes the time into a file. With `--peer cron`, Debian's cron starts the same command in the same minutes.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { present, quoteForShell } from '../../src/base/index.ts'
import type { Bench, Report } from './bench.ts'
import { BenchFailure } from './bench-failure.ts'
import { until } from './contestant.ts'
import { PackagedCluster } from './packaged-cluster.ts'
import { median, rounded } from './stats.ts'

const MINUTE_MS = 60_000
/** Time to add a schedule before it is due. */
const NOTICE_MS = 3000
/** The leader is killed this long after the due time: before it has proposed the run, during that, and soon afterwards. */
const KILLS_AFTER_MS = [-2, 0, 3, 6, 12]
const CRON = '/usr/sbin/cron'
/** The daemon gets folders of its own, so that it runs none of this machine's jobs. */
const PRIVATE_CRON = `for folder in /run /etc/cron.d /var/spool/cron; do mount -t tmpfs -o mode=755 none $folder; done
mount --bind "$0" /etc/crontab && exec ${CRON} -f`

export async function reportSchedules({ options, folder, say, started }: Bench): Promise<Report> {
  const { rounds, peer } = options
  if (peer !== undefined && (!existsSync(CRON) || process.geteuid?.() !== 0))
    throw new BenchFailure('--peer cron needs root, and `apt-get install cron`')
  const cluster = await started(new PackagedCluster(folder, options.nodes))
  const script = join(folder, 'note')
  await writeFile(script, 'date +%s%3N >> "$1"\n')
  const commandOf = (name: string): string[] => ['/bin/sh', script, join(folder, name)]
  const node = present(cluster.nodes[0], 'a node')
  const add = (name: string, cron: string): Promise<string> =>
    node.cli([
      'schedule',
      'add',
      name,
      '--cron',
      cron,
      '--zone',
      'UTC',
      '--absolute-paths',
      '--',
      ...commandOf(name),
    ])
  const delaysOf = async (name: string, everyMs: number): Promise<Statistics> =>
    statisticsOf((await starts(join(folder, name), rounds)).map((at) => at % everyMs))

  if (peer !== undefined) await started(await cronFor(join(folder, 'crontab'), commandOf('cron')))
  await add('calm', peer === undefined ? '*/2 * * * * *' : '* * * * *')
  const calm = await delaysOf('calm', peer === undefined ? 2000 : MINUTE_MS)
  const theirs = peer === undefined ? null : await delaysOf('cron', MINUTE_MS)
  await node.cli(['schedule', 'pause', 'calm'])
  say(`populi                 ${line(calm)}`)
  if (theirs !== null) say(`cron                   ${line(theirs)}`)

  const delays: number[] = []
  for (let round = 0; round < rounds; round++) {
    const leader = await cluster.leader()
    const due = await addOnce((cron) => add(`kill-${round}`, cron))
    await sleep(due + (KILLS_AFTER_MS[round % KILLS_AFTER_MS.length] ?? 0) - Date.now())
    await cluster.kill(leader)
    delays.push(...(await starts(join(folder, `kill-${round}`), 1)).map((at) => at - due))
    await cluster.revive(leader)
  }
  const leaderKilled = statisticsOf(delays)
  say(`populi, leader killed  ${line(leaderKilled)}`)
  return {
    ours: { calm, leaderKilled },
    peer: theirs,
    ratio: theirs && { p50: rounded(calm.p50Ms / theirs.p50Ms) },
  }
}

interface Statistics {
  readonly p50Ms: number
  readonly maxMs: number
}

const statisticsOf = (delays: readonly number[]): Statistics => ({
  p50Ms: median(delays),
  maxMs: Math.max(...delays),
})
const line = ({ p50Ms, maxMs }: Statistics): string => `p50 ${p50Ms} ms   max ${maxMs} ms after the due time`

/** @returns the due time, which comes only once a day. */
async function addOnce(add: (cron: string) => Promise<unknown>): Promise<number> {
  const due = new Date(Math.ceil((Date.now() + NOTICE_MS) / 1000) * 1000)
  await add(`${due.getUTCSeconds()} ${due.getUTCMinutes()} ${due.getUTCHours()} * * *`)
  if (Date.now() >= due.getTime())
    throw new BenchFailure('this machine is too busy to add a schedule in time')
  return due.getTime()
}

async function starts(file: string, count: number): Promise<readonly number[]> {
  const read = async (): Promise<string[]> =>
    (await readFile(file, 'utf8').catch(() => '')).split('\n').slice(0, -1)
  await until(
    `${count} starts in ${file}`,
    (count + 1) * MINUTE_MS,
    async () => (await read()).length >= count,
  )
  return (await read()).slice(0, count).map(Number)
}

async function cronFor(
  crontab: string,
  argv: readonly string[],
): Promise<{ start(): Promise<void>; end(): Promise<void> }> {
  await writeFile(crontab, `* * * * * root ${quoteForShell(argv)}\n`, { mode: 0o644 })
  const daemon = spawn('unshare', ['--mount', 'sh', '-ec', PRIVATE_CRON, crontab], {
    stdio: ['ignore', 'ignore', 'inherit'],
  })
  await once(daemon, 'spawn')
  return { start: async () => undefined, end: async () => void daemon.kill() }
}
