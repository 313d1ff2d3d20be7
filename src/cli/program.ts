/** Wires up and runs the CLI. The node's code is loaded only by commands that need it, so that the others start fast. */

import { readFileSync } from 'node:fs'
import { flushCompileCache } from 'node:module'
import { FEATURES } from '../features/index.ts'
import { createControlClient } from '../node/control/index.ts'
import { main, typedCommandName } from './cli.ts'
import { saveCompiledCode } from './code-cache.ts'
import { collectGarbageWhenIdle } from './collect-at-rest.ts'
import type { CliDeps } from './deps.ts'
import { startDetachedNode, startLogRotation } from './detached-node.ts'
import { createProcessIo } from './io.ts'
import { addPopuliToPath } from './own-command.ts'
import { dropRestartMark, restartAfterTask } from './service/outside-task.ts'
import { startSupervisedNode } from './service/supervised.ts'
import { createServiceManager } from './service/this-machine.ts'

/** Warm-up time, after which a node has run most of its code once. */
const SETTLED_MS = 10_000

function settle(): void {
  flushCompileCache()
  // This flag stops V8 from marking the heap constantly under load. Set it after the flush: cached code is valid only for unchanged flags.
  process.getBuiltinModule('node:v8').setFlagsFromString('--heap-growing-percent=100')
}

const loadNode = () => import('../node/index.ts')
const loadIdentity = () => import('../node/identity/index.ts')

const deps: CliDeps = {
  version: (
    JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8')) as { version: string }
  ).version,
  init: async (options) => (await loadNode()).initNode(options, FEATURES),
  join: async (options) => (await loadNode()).joinNode(options, FEATURES),
  inviteForWords: async (options) => (await loadNode()).exchangeWordsForInvite(options, FEATURES),
  start: async (options) => {
    const { startNode } = await loadNode()
    startLogRotation(options.dataDir)
    dropRestartMark(process.env)
    const writeOwnCommand = addPopuliToPath(options.dataDir, process.env)
    const node = await startSupervisedNode(() => startNode({ ...options, features: FEATURES }), process.env)
    writeOwnCommand()
    collectGarbageWhenIdle()
    // Flush the compile cache early: Node.js writes it only on exit, and the node may be killed.
    setTimeout(settle, SETTLED_MS).unref()
    return node
  },
  lendAtRest: async (options) => (await loadNode()).runLendCommandOffline(options, FEATURES),
  switchAtRest: async (...asked) => (await loadNode()).runSwitchCommandOffline(...asked, FEATURES),
  checkStore: async (dataDir) => (await loadNode()).checkStore(dataDir),
  machineAtRest: async (dataDir) => (await loadNode()).readStoppedNodeInfo(dataDir),
  archiveDataDir: async (dataDir) => (await loadNode()).archiveDataDir(dataDir),
  isInUse: async (dataDir) => (await loadNode()).isStoreInUse(dataDir),
  endSurvivingTasks: async (dataDir) => (await loadNode()).endSurvivingTasks(dataDir),
  readMembership: async (dataDir) => (await loadIdentity()).readMembership(dataDir),
  checkOwnInvite: async (dataDir, invite) => {
    const { proxy } = (await import('../node/config/index.ts')).loadOfflineConfig(dataDir, FEATURES)
    return (await loadIdentity()).checkInviteMatchesMesh(dataDir, invite, proxy)
  },
  keepSettings: async (dataDir, settings) =>
    (await loadNode()).saveSettingsFromFlags(dataDir, settings, FEATURES),
  startDetached: startDetachedNode,
  restartAfterTask,
  rejoinStore: async (dataDir, options) => (await loadNode()).resetStoreForRejoin(dataDir, options),
  connect: createControlClient,
  service: createServiceManager(FEATURES),
}

const io = createProcessIo()
const argv = process.argv.slice(2)
const exitCode = await main(argv, io, deps, FEATURES)
// Help and failures call little of a command's code, and their first word may be anything.
const hasRun = exitCode === 0 && !argv.some((word) => ['--help', '-h', '--version', '-V'].includes(word))
saveCompiledCode((hasRun && typedCommandName(argv)) || 'help')
// All output was written before `main` returned, so the process can end at once, even if a second Ctrl-C left work behind.
io.end(exitCode)
