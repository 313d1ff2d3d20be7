/** Wires up and runs the CLI. The node's code is loaded only by commands that need it, so that the others start fast. */

import { readFileSync } from 'node:fs'
import { flushCompileCache } from 'node:module'
import { FEATURES } from '../features/index.ts'
import { connect } from '../node/control/index.ts'
import { main } from './cli.ts'
import { collectAtRest } from './collect-at-rest.ts'
import type { CliDeps } from './deps.ts'
import { boundLog, startDetached } from './detached-node.ts'
import { processIo } from './io.ts'
import { addOwnCommand } from './own-command.ts'
import { supervised } from './service/supervised.ts'
import { serviceOfThisMachine } from './service/this-machine.ts'

/** Warm-up time, after which a node has run most of its code once. */
const SETTLED_MS = 10_000

function settle(): void {
  flushCompileCache()
  // Without this flag, V8 marks the heap constantly under load. It is set after the flush, because cached code is valid only for the flags it was written with.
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
  inviteForWords: async (options) => (await loadNode()).inviteForWords(options, FEATURES),
  start: async (options) => {
    const { startNode } = await loadNode()
    boundLog(options.dataDir)
    const writeOwnCommand = addOwnCommand(options.dataDir, process.env)
    const node = await supervised(() => startNode({ ...options, features: FEATURES }), process.env)
    writeOwnCommand()
    collectAtRest()
    // Flush the compile cache early: Node.js writes it only on exit, and the node may be killed.
    setTimeout(settle, SETTLED_MS).unref()
    return node
  },
  lendAtRest: async (options) => (await loadNode()).lendAtRest(options, FEATURES),
  switchAtRest: async (...asked) => (await loadNode()).switchAtRest(...asked, FEATURES),
  checkStore: async (dataDir) => (await loadNode()).checkStore(dataDir),
  machineAtRest: async (dataDir) => (await loadNode()).machineAtRest(dataDir),
  archiveDataDir: async (dataDir) => (await loadNode()).archiveDataDir(dataDir),
  isInUse: async (dataDir) => (await loadNode()).isInUse(dataDir),
  readMembership: async (dataDir) => (await loadIdentity()).readMembership(dataDir),
  checkOwnInvite: async (dataDir, invite) => {
    const { proxy } = (await import('../node/config/index.ts')).configAtRest(dataDir, FEATURES)
    return (await loadIdentity()).checkOwnInvite(dataDir, invite, proxy)
  },
  keepSettings: async (dataDir, settings) => (await loadNode()).keepSettings(dataDir, settings, FEATURES),
  startDetached,
  rejoinStore: async (dataDir, options) => (await loadNode()).rejoinStore(dataDir, options),
  connect,
  service: serviceOfThisMachine(FEATURES),
}

// All output was written before `main` returned, so the process can end at once, even if a second Ctrl-C left work behind.
const io = processIo()
io.end(await main(process.argv.slice(2), io, deps, FEATURES))
