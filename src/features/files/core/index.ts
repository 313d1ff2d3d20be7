/**
 * The pure core of the files feature. It decides which files are uploaded with a command and where each result goes. It
 * works on lists of entries; `../process` scans folders and moves the bytes.
 */

export { mergeAppended } from './appended-lines.ts'
export {
  type CheckpointFile,
  type CheckpointForm,
  type CheckpointHistory,
  type CheckpointMoment,
  type CheckpointVerdict,
  checkpointHistorySchema,
  judgeCheckpoints,
  METADATA_RATIO,
} from './checkpoint-files.ts'
export {
  EARLIER_FOLDER,
  INCOMPLETE_FOLDER_NAME,
  isAppendedPath,
  isLogPath,
  REPLACED_DATA_FOLDER,
  seriesOf,
} from './checkpoint-names.ts'
export {
  ALL_ATTEMPTS_LABEL,
  type CachedFolderCopy,
  chooseDeletions,
  freeBytesForDownload,
  freeBytesForTaskFiles,
  isOfAllAttempts,
  taskIdFromResultsId,
} from './clean-up.ts'
export {
  compareFolder,
  type FileVersion,
  type FolderChanges,
  haveSameStamps,
  isSameEntry,
  isSameVersion,
  isUnchanged,
  type TransferredFileStamps,
  type WantedFile,
} from './comparison.ts'
export {
  type CopyDeletion,
  type CopyEvent,
  type CopyState,
  copyStateSchema,
  hasResultsInPlace,
  mayDeleteCopy,
  mustCollect,
  newCopyState,
  nextCopyState,
} from './copy-state.ts'
export {
  DATASETS_FOLDER,
  holdsData,
  isLeftoverLock,
  isValidatedCache,
  isWrittenByReaders,
} from './dataset-files.ts'
export type { Entry, FileEntry, FileStamps } from './entry.ts'
export {
  ancestorFoldersOf,
  areOverlapping,
  filterEntries,
  indexByPath,
  inWalkOrder,
  isFile,
  isIgnored,
  isOptional,
  largestFolder,
  linkStaysInside,
  listHardLinks,
  listRewritten,
  markIgnored,
  NO_STAMPS,
  nameOf,
  parentOf,
  pathsOf,
  pickSmallestWithinBudget,
  stampsFromNumbers,
  stampsToNumbers,
  withAncestors,
} from './entry.ts'
export {
  findDatabaseOfJournal,
  groupOf,
  isCode,
  isConfigOrGitFileName,
  isHarmlessConfigResult,
  isJournalOfResult,
  JOURNAL_SUFFIXES,
  SQLITE_HEADER,
  tellsPrograms,
  WAL_SUFFIX,
} from './file-types.ts'
export { buildUnignoreLine, IgnoreFile } from './ignore-file.ts'
export { LayeredFolder } from './layers.ts'
export {
  CACHE_TAG,
  isDisposableCacheName,
  isMachineSpecificFolder,
  isMachineSpecificName,
  isPythonEnvironment,
  isRepositoryName,
  NODE_IDENTITY_FILES,
  SETUP_RUNNING_MARKER,
  STATE_FOLDER_NAME,
  setupFileOf,
} from './machine-paths.ts'
export {
  decodeManifest,
  encodeManifest,
  folderModeAt,
  readManifestColumns,
} from './manifest.ts'
export {
  groupCrowds,
  isAboutProject,
  isDataList,
  type Mentions,
  mayBeScript,
  mayMention,
  mentionsName,
  readListMentions,
  readMentions,
} from './mentions.ts'
export {
  hasChangedMode,
  hasSpecialBits,
  isReadOnly,
  listOnlyTouchedFolders,
  modeOf,
  toCopiedMode,
  toModeField,
  withUploadedMode,
  withWritePermission,
} from './modes.ts'
export {
  conflictName,
  escapeNonUtf8Name,
  findCollision,
  isPortableFileName,
  KEEPER_CONFLICT_LABEL,
  type NameSensitivity,
  renameCollidingEntries,
  toPortableFileName,
} from './names.ts'
export { nextOrder, retryOrder, submittedAtMs } from './order.ts'
export { splitOtherFiles } from './other-files.ts'
export {
  findOutsideRefusal,
  isUsersOwnPlace,
  type OutsideLimits,
  OutsideList,
  placeAtHome,
  sharePathsAcrossFolders,
} from './outside.ts'
export {
  type ContentRelation,
  type Decision,
  type HomePolicy,
  type PathNotice,
  reconcile,
  type Versions,
  type Writer,
} from './reconcile.ts'
export { planServerUpdate, type ServerCopyFacts } from './server-update.ts'
export {
  foldInode,
  isDoubted,
  markDoubted,
  maySameVersion,
  pickDoubted,
  SYNTHETIC_INODE_BASE,
} from './stamps.ts'
export {
  FolderUploadRules,
  type IgnoreFiles,
  MACHINE_SPECIFIC_REASON,
  type UploadExclusionReason,
} from './upload-rules.ts'
