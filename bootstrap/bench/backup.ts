/** `bench backup`: the time of the commands that save and restore 10,000 rows, and of `etcdctl snapshot` with as many keys. */

import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { unixMs } from '../../src/base/index.ts'
import { controlClient } from '../testbeds/control-client.ts'
import type { Bench, Report } from './bench.ts'
import { BenchFailure } from './bench-failure.ts'
import { createKey } from './etcd-client.ts'
import { EtcdCluster } from './etcd-cluster.ts'
import { GrpcChannel } from './grpc.ts'
import { PackagedNode, packagedMesh } from './packaged-cluster.ts'
import { median, rounded } from './stats.ts'

const TIMEOUT_MS = 120_000
const PASSPHRASE = 'the passphrase of a benchmark'

/** 100 callers with 100 keys each. */
const keys = (): readonly string[][] =>
  Array.from({ length: 100 }, (_, caller) => Array.from({ length: 100 }, (_, at) => `key-${caller}-${at}`))

/** Adds 10,000 rows to the table of used tokens. */
export async function addRows(dataDir: string): Promise<void> {
  const control = controlClient(dataDir, TIMEOUT_MS)
  const forgetUnixMs = unixMs(Date.now() + 3_600_000)
  const parts = keys().map((part) => part.map((key) => ({ kind: 'token' as const, key, forgetUnixMs })))
  await Promise.all(parts.map((items) => control.importHub({ source: 'hub', isTrial: false, items })))
}

type Step = (round: number) => Promise<unknown>

export async function reportBackup(bench: Bench): Promise<Report> {
  const { options, folder, say } = bench
  const node = await packagedMesh({ ...bench, options: { ...options, nodes: 1 } })
  await addRows(node.dataDir)
  const etcd = options.peer === undefined ? undefined : await filledEtcd(bench)
  const file = [join(folder, 'mesh.backup'), '--passphrase-file', '-']
  const save: Step = () => node.cli(['backup', ...file], PASSPHRASE)
  const restore: Step = (round) =>
    new PackagedNode(folder, `new-${round}`).cli(['restore', '--yes', ...file], PASSPHRASE)
  const [saveMs = 0, theirSaveMs = 0] = await inTurns(options.rounds, [save, etcd?.save])
  await node.end('SIGTERM')
  const [restoreMs = 0, theirRestoreMs = 0] = await inTurns(options.rounds, [restore, etcd?.restore])
  const ours = { saveMs, restoreMs }
  say(`populi  save ${saveMs} ms   restore ${restoreMs} ms`)
  if (etcd === undefined) return { ours, peer: null, ratio: null }
  say(`etcd    save ${theirSaveMs} ms   restore ${theirRestoreMs} ms`)
  const ratio = { save: rounded(saveMs / theirSaveMs), restore: rounded(restoreMs / theirRestoreMs) }
  return { ours, peer: { saveMs: theirSaveMs, restoreMs: theirRestoreMs }, ratio }
}

/** The median time of each step, without a first round. */
async function inTurns(rounds: number, steps: readonly (Step | undefined)[]): Promise<readonly number[]> {
  const all = steps.map((step) => ({ step, times: [] as number[] }))
  for (let round = 0; round <= rounds; round++)
    for (const { step, times } of all) {
      const begin = performance.now()
      await step?.(round)
      times.push(performance.now() - begin)
    }
  return all.map(({ times }) => Math.round(median(times.slice(1))))
}

async function filledEtcd({ folder, started }: Bench): Promise<{ save: Step; restore: Step }> {
  const etcdctl = (...words: string[]): Promise<unknown> => promisify(execFile)('etcdctl', words)
  await etcdctl('version').catch(() => {
    throw new BenchFailure('etcdctl is not installed: apt-get install etcd-client')
  })
  const address = await (await started(new EtcdCluster(folder, 1))).leaderAddress()
  const channel = new GrpcChannel(address)
  for (const part of keys()) await Promise.all(part.map((key) => createKey(channel, key, 0n, TIMEOUT_MS)))
  await channel.close()
  const file = join(folder, 'etcd.snapshot')
  return {
    save: () => etcdctl('--endpoints', address, 'snapshot', 'save', file),
    restore: (round) => etcdctl('snapshot', 'restore', file, '--data-dir', join(folder, `new-etcd-${round}`)),
  }
}
