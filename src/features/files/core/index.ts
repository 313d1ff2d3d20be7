/**
 * The pure core of the files feature. It decides which files are uploaded with a command and where each result goes. It
 * works on lists of entries; `../process` scans folders and moves the bytes.
 */
export { classifyCheckpointFiles } from './checkpoint-files.ts'
export {
  ALL_ATTEMPTS_LABEL,
  chooseDeletions,
  isOfAllAttempts,
  type KeptCopy,
  spaceAvailable,
  usableBytes,
} from './clean-up.ts'
export {
  compareFolder,
  type FileVersion,
  type FolderChanges,
  haveSameStamps,
  isSameEntry,
  isSameVersion,
  isUnchanged,
  type PlacedFile,
  type WantedFile,
} from './comparison.ts'
export type { Entry, FileEntry, Stamps } from './entry.ts'
export {
  areNested,
  describePaths,
  filterEntries,
  foldersAbove,
  indexByPath,
  inWalkOrder,
  isAtOrBelow,
  isFile,
  isOptional,
  largestFolder,
  linkStaysInside,
  NO_STAMPS,
  nameOf,
  parentOf,
  smallestWithin,
  stampsAt,
  stampsToNumbers,
} from './entry.ts'
export { buildUnignoreLine, IgnoreFile } from './ignore-file.ts'
export { isInIdRanges, LayeredFolder } from './layers.ts'
export {
  CACHE_TAG,
  isDisposableCacheName,
  isMachineSpecificFolder,
  isMachineSpecificName,
  isPythonEnvironment,
  isRepositoryName,
  NODE_FILES,
  OWN_FOLDER,
  SETUP_BEGUN,
  setupFileOf,
} from './machine.ts'
export { decodeManifest, encodeManifest, readManifestColumns } from './manifest.ts'
export {
  conflictName,
  escapedName,
  escapeNonUtf8Name,
  findCollision,
  KEEPER_LABEL,
  type NameSensitivity,
  withDistinctNames,
} from './names.ts'
export {
  type ContentRelation,
  decidePlacing,
  isConfigOrGitFileName,
  isHarmlessConfigResult,
  mergeAppended,
} from './placing.ts'
export { FolderRules, type IgnoreFiles, type LeftOutReason, MACHINE_SPECIFIC_REASON } from './rules.ts'
