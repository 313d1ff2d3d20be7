/** os: everything that the program asks of the operating system beyond the API of Node.js. `linux/` reads the kernel's files, `macos/` asks programs, and `native/` calls the C library. */

export { availableMemoryBytes, quotaTimes, usableCores, usableMemoryBytes } from './capacity.ts'
export { KERNEL_FOLDERS } from './linux/kernel-files.ts'
export { hasMount, innerPidOf } from './linux/namespaced.ts'
export {
  defaultInterfaces,
  hardwareNeighbours,
  type InterfaceKind,
  kindOfInterface,
  mtuOf,
} from './linux/network.ts'
export { cardsBehind, type NetworkCard } from './linux/network-cards.ts'
export { nvidiaNodes } from './linux/nvidia-nodes.ts'
export { filesOpenForWriting, isOpenBelow, type OpenFiles, pathOfOpenFile } from './linux/open-files.ts'
export { canSuspend } from './linux/power.ts'
export {
  ancestryOf,
  failsIfAlive,
  hasSocket,
  isInFirstPidNamespace,
  isInSight,
  ownArgumentBytes,
  pathSeenBy,
} from './linux/process-descent.ts'
export {
  assertSupportedSystem,
  bootId,
  commandLineOf,
  controlGroupOf,
  environmentOf,
  folderIdentity,
  GROUPS_FOLDER,
  hasChildren,
  isAlive,
  isProtected,
  listProcesses,
  lowerSession,
  type ProcessIdentity,
  type ProcessInfo,
  readProcess,
  readStatus,
  sendSignal,
} from './linux/processes.ts'
export {
  accountOf,
  clientPortsOf,
  desktopSocket,
  holderOf,
  isHeldInOwnNamespace,
  listeningPorts,
  listenScopeOf,
  otherEndOf,
  pidWith,
} from './linux/sockets.ts'
export { cpuMsOf, cpuTicks, memoryKibOf } from './linux/usage.ts'
export { openWaitingInput, type WaitingInput } from './linux/waiting-input.ts'
export { isWsl, wslConfigFiles } from './linux/wsl.ts'
export { isMacos, refuseOnMacos } from './macos/programs.ts'
export { isOutsideMacDesktop } from './macos/session.ts'
export { refuseToShadow } from './macos/shadowed-port.ts'
export { hasBattery, isOnBattery } from './power.ts'
