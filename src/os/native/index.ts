/** os/native: calls of the C library. Importing it loads koffi, so the command line does that only when it needs one. */

export { loadAttributeCopier } from './attributes.ts'
export { CLibrary, type Pipe, type ProcessExit, SystemCallError } from './c-library.ts'
export { type FileUse, loadFileUseProbe, loadLockProbe } from './file-use.ts'
export { FolderWatch } from './folder-watch.ts'
export { leadsForegroundJob } from './foreground.ts'
export { SystemdNotifySocket } from './notify-socket.ts'
export { CurrentProcessSyscalls } from './own-process.ts'
export { enableRawMode } from './raw-terminal.ts'
export { loadNativeRename, type NativeRename } from './rename.ts'
export { loadDiskSync, loadSyncWithoutFlush } from './sync-disk.ts'
