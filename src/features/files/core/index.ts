/**
 * The pure core of the files feature. It decides which files are uploaded with a command and where each result goes. It
 * works on lists of entries; `../process` scans folders and moves the bytes.
 */
export { judgeCheckpoints } from './checkpoint-files.ts'
export { chooseDeletions, type KeptCopy, spaceAvailable, usableBytes } from './clean-up.ts'
export {
  compareFolder,
  type FolderChanges,
  haveSameStamps,
  isUnchanged,
  type PlacedFile,
  type WantedFile,
} from './comparison.ts'
export type { Entry, FileEntry, Stamps } from './entry.ts'
export {
  foldersAbove,
  isAtOrBelow,
  largestFolder,
  linkStaysInside,
  nameOf,
  parentOf,
  selected,
  smallestWithin,
} from './entry.ts'
export { IgnoreFile, lineFor } from './ignore-file.ts'
export {
  CACHE_TAG,
  isDisposable,
  isEnvironment,
  isMachineFolder,
  isMachineName,
  isRepositoryName,
  NODE_FILES,
  OWN_FOLDER,
  setupFileOf,
} from './machine.ts'
export { decodeManifest, encodeManifest, readColumns } from './manifest.ts'
export {
  conflictName,
  type DiskNames,
  escapedName,
  findCollision,
  KEEPER_LABEL,
  textNameOf,
} from './names.ts'
export { decidePlacing, isHarmless, isSteeringName, type Relation } from './placing.ts'
export { FolderRules, type IgnoreFiles, type LeftOutReason, MACHINE } from './rules.ts'
