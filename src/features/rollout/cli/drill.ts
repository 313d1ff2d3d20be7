/** `populi rollout drill`: forms a mesh of two temporary nodes, runs the trials, and keeps the result for the gates. */

import { randomBytes } from 'node:crypto'
import { mkdtemp, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { CodedError, describeFileError } from '../../../base/index.ts'
import { type Cli, EXIT_FAILED, exitCodeOfSignal } from '../../../cli/index.ts'
import { toJson } from '../../../node/control/index.ts'
import { refuseOnMacos, replaceFileSync } from '../../../os/index.ts'
import { DRILL_FILE, type DrillView } from '../spec.ts'
import { DrillNode, type DrillNodePair, pollUntil } from './drill-node.ts'
import { formatDrillResult } from './render.ts'
import {
  runCancelTrial,
  runDefaultsTrial,
  runLostWorkerTrial,
  runSecretsTrial,
  SWITCH_TRIALS,
} from './trials.ts'

const INVITE_MS = 600_000
/** A short lease makes the task of the killed worker fall back soon. The debug log is the one most likely to leak a secret. */
const FLAGS = ['--lease-ttl-ms=6000', '--log-level=debug']

export async function runRolloutDrill(cli: Cli): Promise<void> {
  refuseOnMacos('rollout drill')
  if (!cli.json)
    await cli.say('Two temporary nodes run on loopback for up to a minute. Your mesh is not touched.\n')
  const view = await onTwoNodes(cli)
  if (view === undefined) return
  const passed = view.trials.every((trial) => trial.passed)
  if (!passed) cli.exitCode = EXIT_FAILED
  const isKept = await saveResult(cli, view)
  await cli.answer({ passed, isKept, ...view }, () => formatDrillResult(view, cli.display.paint))
  if (!isKept && !cli.json)
    await cli.say(`The result was not kept, because ${cli.dataDir} is no data directory of yours.\n`)
}

/** @returns `undefined` after Ctrl-C. */
async function onTwoNodes(cli: Cli): Promise<DrillView | undefined> {
  const folder = await mkdtemp(join(tmpdir(), 'populi-drill-')).catch(notWritten(tmpdir()))
  const secret = randomBytes(16).toString('hex')
  const node = (name: string): DrillNode => new DrillNode(name, join(folder, name), secret)
  const pair = { submitter: node('submitter'), worker: node('worker') }
  const stop = new AbortController()
  const interrupted = Promise.withResolvers<undefined>()
  const release = cli.io.onInterrupt((signal) => {
    cli.exitCode = exitCodeOfSignal(signal)
    interrupted.resolve(undefined)
    stop.abort()
  })
  try {
    return await Promise.race([
      interrupted.promise,
      formMesh(cli, pair, stop.signal).then(() => runTrials(cli, pair)),
    ])
  } finally {
    await Promise.all([pair.submitter.kill(), pair.worker.kill()])
    // Retry, because the nodes' guardian processes may still be writing to the folder.
    await rm(folder, { recursive: true, force: true, maxRetries: 10 })
    release()
  }
}

async function formMesh(
  { deps }: Cli,
  { submitter, worker }: DrillNodePair,
  signal: AbortSignal,
): Promise<void> {
  await deps.init({ dataDir: submitter.dataDir, nodeId: submitter.nodeId })
  await submitter.start(FLAGS, signal)
  const { invite } = await submitter.client.invite({ ttlMs: INVITE_MS })
  await deps.join({ dataDir: worker.dataDir, nodeId: worker.nodeId, invite })
  await worker.start([...FLAGS, '--lending=last'], signal)
  await pollUntil('its two nodes have met', async () => {
    const { node, reason } = await submitter.client.plan(worker.command('true'))
    return node !== undefined || reason === 'worker_refuses_remote'
  })
}

async function runTrials({ deps, io }: Cli, pair: DrillNodePair): Promise<DrillView> {
  const trials = [await runDefaultsTrial(pair)]
  await pair.worker.client.lend({ on: true })
  await pair.submitter.untilCanUse(pair.worker)
  for (const runTrial of Object.values(SWITCH_TRIALS)) trials.push(await runTrial(pair))
  const { trial, cancelsMs } = await runCancelTrial(pair)
  trials.push(trial, await runSecretsTrial(pair), await runLostWorkerTrial(pair))
  return { version: deps.version, atUnixMs: io.now(), trials, cancelsMs }
}

/** Saves the result only if this account owns the data directory, so that root leaves no file in another account's folder. @returns whether it was saved. */
async function saveResult({ dataDir, io }: Cli, view: DrillView): Promise<boolean> {
  const folder = await stat(dataDir).catch(() => undefined)
  if (folder === undefined || folder.uid !== (io.account ?? folder.uid)) return false
  const path = join(dataDir, DRILL_FILE)
  try {
    replaceFileSync(path, toJson(view), 0o600)
  } catch (cause) {
    notWritten(path)(cause)
  }
  return true
}

const notWritten =
  (path: string) =>
  (cause: unknown): never => {
    throw new CodedError('store.write_failed', { path, reason: describeFileError(cause) }, { cause })
  }
