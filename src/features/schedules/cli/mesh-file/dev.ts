/** `populi dev`: loads the schedules of a file into a single-node mesh whose data directory is beside the file. */

import { lstatSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { CodedError, describeFileError, hasResourceLimits, toCodedError } from '../../../../base/index.ts'
import { type Cli, DEV_PROFILE, devDataDirectory, nodeLogPath } from '../../../../cli/index.ts'
import { printable } from '../../../../cli/render/index.ts'
import { type ConfigFlags, checkInitialSettings, SETTINGS } from '../../../../node/config/index.ts'
import { makeFolderSync, replaceFileSync } from '../../../../os/index.ts'
import { REACTIONS_CALLS } from '../../../reactions/spec.ts'
import { SECRET_CALLS } from '../../../secrets/spec.ts'
import { SCHEDULE_CALLS, type ScheduleInput } from '../../spec.ts'
import { applySchedules } from './apply.ts'
import type { DeclaredSchedule, MeshFile } from './read-mesh-file.ts'

const PRIVATE = 0o700
const GROUP_AND_OTHER_BITS = 0o077

/** The dev node connects to no peers, and leaves the default ports to the machine's real node. */
const OFFLINE: ConfigFlags = { meshEnabled: false, peerPort: 0, facadePort: 0, facadeLegacy: false }

export async function startDevMesh(cli: Cli, file: MeshFile): Promise<void> {
  const dataDir = devDataDirectory(file.folder)
  cli.dataDir = dataDir
  const paths = setUpFolder(cli, file)
  cli.profile = DEV_PROFILE
  await startOrReload(cli, { ...OFFLINE, paths, commandsCwd: file.folder })
  const schedules: DeclaredSchedule[] = []
  for (const one of file.schedules) schedules.push(await forThisMachine(cli, one))
  const applied = await applySchedules(cli, schedules, { yes: true, prune: true })
  const trial = schedules.slice(0, 1).map(({ name }) => `  populi --profile dev schedule run -f ${name}\n`)
  await cli.answer(
    { ...applied, dataDir },
    () =>
      `The mesh for development runs in the background, offline and with its schedules paused.\nIn ${printable(file.folder)}, use it and stop it with:\n${trial.join('')}  populi --profile dev down\n`,
  )
}

/** @returns the node's named paths. A name that is missing from `[dev.paths]` gets an empty folder. */
function setUpFolder(
  { dataDir, io }: Cli,
  { folder, schedules, devPaths }: MeshFile,
): Record<string, string> {
  const around = dirname(dataDir)
  const paths = new Map(
    Array.from(devPaths, ([name, path]) => [name, /^~(\/|$)/.test(path) ? path : resolve(folder, path)]),
  )
  try {
    // Refuse a symlink or non-private folder: it may come from a git checkout, and a populi.toml from a repository could run commands.
    const [outer, inner] = [around, dataDir].map((path) => lstatSync(path, { throwIfNoEntry: false }))
    if (outer?.isDirectory() === false) throw new CodedError('dev.foreign_folder', { path: around })
    if (
      inner !== undefined &&
      ((inner.mode & GROUP_AND_OTHER_BITS) !== 0 || inner.uid !== (io.account ?? inner.uid))
    )
      throw new CodedError('dev.foreign_folder', { path: dataDir })
    makeFolderSync(dataDir, PRIVATE)
    // Make git ignore the folder before any private key exists. The project's own .gitignore cannot override this file.
    replaceFileSync(join(around, '.gitignore'), '*\n', 0o644)
    for (const name of schedules.flatMap(({ settings }) => settings.demand?.resources?.paths ?? [])) {
      if (paths.has(name)) continue
      const empty = join(dataDir, 'paths', name)
      makeFolderSync(empty)
      paths.set(name, empty)
    }
  } catch (cause) {
    if (cause instanceof CodedError) throw cause
    throw new CodedError('store.write_failed', { path: dataDir, reason: describeFileError(cause) }, { cause })
  }
  return Object.fromEntries(paths)
}

async function startOrReload(cli: Cli, settings: ConfigFlags): Promise<void> {
  const { dataDir, deps, io } = cli
  checkInitialSettings(dataDir, settings, cli.features)()
  if (await succeeds(cli.clientOf(REACTIONS_CALLS).reactions({ does: 'reload' }), 'node.not_running')) return
  await succeeds(deps.init({ dataDir, nodeId: DEV_PROFILE }), 'store.exists')
  // Drops environment variables meant for the real node, which would override the dev node's settings.
  const kept = Object.entries(io.env).filter(
    ([name]) => !/^(POPULI|VOX)_/.test(name) || SETTINGS.nvmlLibrary.env.includes(name),
  )
  // Tasks inherit POPULI_DATA_DIR, so a script that calls populi talks to the dev node.
  const env = { ...Object.fromEntries(kept), POPULI_DATA_DIR: dataDir }
  await deps.startDetached(['up', '--json', '--data-dir', dataDir], nodeLogPath(dataDir), cli.untilEnd, env)
}

/** Keeps a schedule's secrets only if the dev node has them all. Its secret store is separate, so that a test run cannot use real tokens by mistake. */
async function secretsHere(
  cli: Cli,
  { name, settings }: DeclaredSchedule,
): Promise<Pick<ScheduleInput, 'on' | 'secrets'>> {
  if (settings.secrets === undefined) return { on: undefined }
  const stored = (await cli.clientOf(SECRET_CALLS).secrets()).map((secret) => secret.name)
  const missing = Object.keys(settings.secrets).find((secret) => !stored.includes(secret))
  if (missing === undefined) return { on: (await cli.client.status()).nodeId }
  await cli.tell(
    `${name} runs here without its secrets until you type \`populi secret set ${missing} --profile ${DEV_PROFILE}\` and repeat \`populi dev\``,
  )
  return { on: undefined, secrets: undefined }
}

/** Adapts a schedule to run on the dev node alone. `lateMs` is 0, so that a manually resumed schedule does not catch up after a restart. */
async function forThisMachine(cli: Cli, wanted: DeclaredSchedule): Promise<DeclaredSchedule> {
  const { name } = wanted
  const asked = wanted.settings.demand?.resources ?? {}
  const { labels: _labels, max_memory_mib: _memory, max_cores: _cores, ...resources } = asked
  if (hasResourceLimits(asked))
    await cli.tell(`only a service can enforce limits, so ${name} runs here without them`)
  const settings = {
    ...wanted.settings,
    ...(await secretsHere(cli, wanted)),
    lateMs: 0,
    demand: { resources },
  }
  // Other errors are ignored here, because `apply` reports them with their line number.
  const fits = await succeeds(
    cli.clientOf(SCHEDULE_CALLS).schedules({ does: 'plan', name, settings }),
    'schedule.no_machine',
  ).catch(() => true)
  if (fits) return { ...wanted, settings, paused: true }
  await cli.tell(`this machine cannot meet the demands of ${name}, so it runs here without them`)
  const { paths, image, image_defaults, pull, mounts, grace, idle_timeout } = resources
  const kept = { paths, ...(image && { image, image_defaults, pull, mounts, grace, idle_timeout }) }
  const demand = {
    resources: Object.fromEntries(Object.entries(kept).filter(([, value]) => value !== undefined)),
  }
  return { ...wanted, settings: { ...settings, demand }, paused: true }
}

/** Returns false if the call fails with the `expected` code. @throws any other error. */
async function succeeds(call: Promise<unknown>, expected: CodedError['code']): Promise<boolean> {
  try {
    await call
    return true
  } catch (thrown) {
    if (toCodedError(thrown).code === expected) return false
    throw thrown
  }
}
