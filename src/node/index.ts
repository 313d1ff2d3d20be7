/**
 * node: composes a running node. Drivers carry out the decisions of the pure cores over the adapters. `mesh-node.ts`
 * shows how the parts are connected, `start-node.ts` how a node starts on a real machine.
 */
export { AuthorityClient } from './authority/authority-client.ts'
export { type PreparedRestore, prepareRestore, type RestorePlan } from '../features/backup/node/restore.ts'
export type { ConfigFlags, NodeSettings } from './config/index.ts'
export { initNode, joinNode, type MadeFolder } from './data-dir/folder.ts'
export { type AsideFolder, machineAtRest, setAside } from './data-dir/set-aside.ts'
export { checkStore, isInUse, rejoinStore } from './data-dir/store-care.ts'
export { obstacleAtRest } from '../features/doctor/node/at-rest.ts'
export {
  type CommandCall,
  type CommandResult,
  createNode,
  type EmbeddedNode,
  type FunctionCall,
  type InvitedMembership,
  type MeshTask,
  type NodeOptions,
  TaskError,
} from '../library/index.ts'
export { Expelling } from './mesh/expelling.ts'
export { inviteForWords } from './joining/invite-for-words.ts'
export { type HubContents, readHub } from '../features/legacy/node/hub-files.ts'
export { createLegacyMesh } from '../features/legacy/node/legacy-mesh.ts'
export { RosterBook } from './members/roster-book.ts'
export { MeshNode } from './mesh/mesh-node.ts'
export type { MeshNodeInit } from './mesh/mesh-node-init.ts'
export { Rpc } from './peers/rpc.ts'
export { lendAtRest, switchAtRest } from './policy/at-rest.ts'
export { type RunningNode, startNode } from './start-node.ts'
export { fallbackOf } from './submitter/placing.ts'
export type { TaskIds } from './submitter/task-ids.ts'
export type { PeerEvent, Scheduler, SendResult, StopTimer, Transport } from './transport/ports.ts'
export { SystemScheduler } from './transport/ports.ts'
export { VERSION } from './version.ts'
export type { Executor } from './worker/worker-context.ts'
