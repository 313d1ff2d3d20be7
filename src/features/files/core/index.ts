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
  isSameEntry,
  isSameVersion,
  isUnchanged,
  type PlacedFile,
  type Version,
  type WantedFile,
} from './comparison.ts'
export type { Entry, FileEntry, Stamps } from './entry.ts'
export {
  areNested,
  byPath,
  describePaths,
  foldersAbove,
  inWalkOrder,
  isAtOrBelow,
  isFile,
  isOptional,
  largestFolder,
  linkStaysInside,
  NO_STAMPS,
  nameOf,
  numbersOf,
  parentOf,
  selected,
  smallestWithin,
  stampsAt,
} from './entry.ts'
export { IgnoreFile, lineFor } from './ignore-file.ts'
export { isAmong, LayeredFolder } from './layers.ts'
export {
  CACHE_TAG,
  isDisposable,
  isEnvironment,
  isMachineFolder,
  isMachineName,
  isRepositoryName,
  NODE_FILES,
  OWN_FOLDER,
  SETUP_BEGUN,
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
  withDistinctNames,
} from './names.ts'
export { decidePlacing, isHarmless, isSteeringName, mergeAppended, type Relation } from './placing.ts'
export { FolderRules, type IgnoreFiles, type LeftOutReason, MACHINE } from './rules.ts'
