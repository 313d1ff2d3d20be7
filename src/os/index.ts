/** os: everything that the program asks of the operating system beyond the API of Node.js. `linux/` reads the kernel's files, `macos/` asks programs, and `native/` calls the C library. */

export { listBuildFolders } from './build-folders.ts'
export {
  availableMemoryBytes,
  countOomKills,
  oomTotalBytes,
  readCpuQuotaTimes,
  usableCores,
  usableMemoryBytes,
} from './capacity.ts'
export { deleteTree } from './delete-tree.ts'
export { keepDiskReserve, readFreeBytes, releaseDiskReserveIfFull } from './disk-reserve.ts'
export { makeFolder, makeFolderSync, replaceFileSync, syncPath, syncPathSync, syncTree } from './durable.ts'
export { readEnds } from './file-ends.ts'
export { ignoresModes, isOpenByConsent, UNSUPPORTED_CODES } from './file-modes.ts'
export { CONTAINER_CHANGES_SCRIPT } from './linux/container-changes.ts'
export { KERNEL_FOLDERS, readUserNamespaceSettings } from './linux/kernel-files.ts'
export { listBoundPaths } from './linux/mounts.ts'
export {
  isFolderMountedInProcess,
  isInOtherNamespace,
  processHasMount,
  readPidInContainer,
  removeTerminalGroup,
} from './linux/namespaced.ts'
export {
  type InterfaceKind,
  kindOfInterface,
  mtuOf,
  readArpTable,
  readDefaultRouteInterfaces,
} from './linux/network.ts'
export { findPhysicalCards, type NetworkCard } from './linux/network-cards.ts'
export { findNvidiaDeviceNodes, findOtherNvidiaCards } from './linux/nvidia-nodes.ts'
export {
  filesOpenForWriting,
  isOpenFileInFolder,
  listWrittenFiles,
  pathOfOpenFile,
  type WriteModeByPath,
  type WrittenFile,
} from './linux/open-files.ts'
export {
  hasStalledForMemory,
  OOM_SCORE_ADJ_MAX,
  readOomScoreAdj,
  setOomScoreAdj,
} from './linux/out-of-memory.ts'
export { canSuspend } from './linux/power.ts'
export {
  buildProcessGoneCheck,
  canSeeSocketsOf,
  isInHostPidNamespace,
  listProcessAncestry,
  processHasSocket,
  readRawCommandLine,
  resolvePathInProcess,
} from './linux/process-descent.ts'
export {
  type ActivityFacts,
  assertSupportedSystem,
  bootId,
  CGROUPS_FOLDER,
  commandLineOf,
  controlGroupOf,
  hasChildProcesses,
  hasLoadedLibrary,
  hasOpenFileBelow,
  isAlive,
  isSignalForbidden,
  LIST_MARKED_PROCESSES_SCRIPT,
  listLoadedLibraries,
  listProcesses,
  type ProcessIdentity,
  type ProcessInfo,
  readActivityFacts,
  readFolderInodeId,
  readProcess,
  readProcessArguments,
  readProcessFolder,
  readProcessStatus,
  readProcessVariables,
  readSignalFacts,
  type SignalFacts,
  sendSignal,
  setSessionNice,
  TICKS_PER_SECOND,
} from './linux/processes.ts'
export { serviceResultPath, takeServiceResult } from './linux/service-result.ts'
export {
  clientPortsOf,
  describeSocketHolder,
  findClientSocket,
  findClientUid,
  findDesktopSocket,
  findSocketPid,
  isSocketInOwnPidNamespace,
  listLoopbackListeners,
  portHasUnreadInput,
  readPortExposure,
} from './linux/sockets.ts'
export { cpuMsOf, diskBytesOf, isProcessBlocked, memoryKibOf, readMachineCpuTicks } from './linux/usage.ts'
export { openPeekableInput, type PeekableInput } from './linux/waiting-input.ts'
export { isWsl, wslConfigFiles } from './linux/wsl.ts'
export { isMacos, refuseOnMacos } from './macos/programs.ts'
export { isOutsideMacDesktop } from './macos/session.ts'
export { assertPortFreeOnMacos } from './macos/shadowed-port.ts'
export { NODE_FLAGS } from './node-flags.ts'
export { PACKAGE_URL, readInstalledVersion } from './package.ts'
export { hasBattery, isOnBattery } from './power.ts'
export { KeyedSerialQueue, SerialQueue } from './serial-queue.ts'
