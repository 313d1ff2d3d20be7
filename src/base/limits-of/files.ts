import { KiB, MiB } from '../units.ts'

/** The part of the limits about the files that tasks upload and download. */
export const FILES_LIMITS = {
  /** Notices that one command prints without `--verbose`. For more, it names the command that lists them. */
  printedNoticesMax: 3,
  /** New bytes of a file under `--live` that travel with the logs. A larger change is sent separately, so that it delays none of them. */
  liveSmallBytesMax: 4 * MiB,
  /** The longest pause between two polls of the paths of `--live`. It grows from two seconds with the time that a poll takes. */
  livePauseMsMax: 30_000,
  /** The time for one transfer of `--live`. After that it begins again. */
  liveTransferMsMax: 1_800_000,
  /** How long a keeper's word that a task runs on a worker counts for `--live`. After that, the keeper is asked again. */
  liveConfirmedMsMax: 30_000,
  /** Subfolders of one folder that are tested for a cache of CMake or Meson. Further ones count as ordinary folders. */
  buildFolderProbesMax: 200,
  /** The time in which git has to pack the new commits of a task. After that, the task has no bundle. */
  bundleMsMax: 300_000,
  /** Paths that `populi run --dry-run` lists one by one. Above the limit, it lists the names in the folder itself. */
  dryRunPathsMax: 200,
  /** Calls to the files process at a time: each task of a submitter may have one. Above the limit, new ones are refused with `limit.exceeded`. */
  filesCallsMax: 512,
  /** The files process ends when it has had nothing to do for this long. It takes 60 MiB, and a new one starts within 100 ms. */
  filesIdleMs: 60_000,
  /** Files and folders of one batch that are synced one by one. Above the limit, their whole file system is synced, which also waits for the writes of other programs. */
  singleSyncsMax: 512,
  /** Syncs of one batch that run at a time. The others wait. */
  concurrentSyncsMax: 16,
  /** A worker's copy of the inputs, and the snapshot of `populi run`, are synced this long after they were written. A power cut before that costs a comparison. */
  laterSyncDelayMs: 1000,
  /** Files and folders in one uploaded folder. Above the limit, it is refused with `files.too_many`. */
  folderEntriesMax: 500_000,
  /** A file that changed less than this before a scan is compared by content, because some file systems keep times in steps of two seconds. */
  folderFreshMs: 2000,
  /** Bytes that each submission reads on a file system with coarse stamps, such as exFAT or sshfs, the smallest files first. The others are judged by size and time. */
  doubtedBytesMax: 256 * MiB,
  /** Results of one command that are searched for the path of its copy, the smallest first. A path in the others is not found. */
  searchedResultsMax: 2000,
  /** The bytes of those results. */
  searchedResultBytesMax: 32 * MiB,
  /** Paths that are tried in order to find the scripts of a command, before it gets a mount that only its earlier results suggest. */
  followedNamesMax: 20_000,
  /** A worker lists its locales, or compiles one, in this time. A command otherwise gets C.UTF-8. */
  localeProgramMsMax: 60_000,
  /** The locales in the scripts of a command that its worker compiles, beside the user's. */
  namedLocalesMax: 8,
  /** The scripts and configs of a command in which a worker looks for its outputs, together. Other texts that it names have as much again. */
  followedBytesMax: 4 * MiB,
  /** Folders outside its copy that a command mentions, and in which the worker looks for its output afterwards. In further ones it finds only new files. */
  writtenPathsMax: 100,
  /** The paths that one Python process logs as missing, as read and as written. */
  loggedPathsMax: 256,
  /** The log of the paths that the Python programs of an attempt have missed, read or written. Later ones are not named. */
  watchLogBytesMax: 256 * KiB,
  /** The paths that a command has missed, and that its user's machine is checked for. Those outside its folder come first. */
  missedPathsMax: 48,
  /** A longer missed path is not checked. */
  missedPathCharsMax: 300,
  /** Entries that are examined below each of them. A change among the others is not found. */
  writtenPathProbesMax: 100,
  /** The text in which a node says why it cannot mount a folder, with bubblewrap's error line and the cure. */
  mountBlockerCharsMax: 1000,
  /** How long the files that results have displaced can be restored. A database is kept until the user deletes it. */
  displacedKeptMs: 30 * 24 * 3_600_000,
  /** Files whose sizes are added up for one folder that is not uploaded, such as a virtual environment. They take 0.2 s. Above the limit, its size is not reported. */
  leftOutScansMax: 40_000,
  /** Files whose sizes are added up over all folders that are not uploaded. */
  leftOutScansTotalMax: 60_000,
  /** Result files that are named in a message about a task. The others are only counted. */
  placedNamesMax: 20,
  /** Files deleted by a command that are named in a message. */
  deletedNamesMax: 100,
  /** Results of earlier commands that are remembered, so that the next command sees them although git ignores them. Above the limit, the oldest are forgotten and are named as left out. */
  placedResultsMax: 400_000,
  /** Ignored results of earlier commands that are uploaded to a machine which lacks them, the smallest first. The others are named, and `--with` uploads them. */
  resultsUploadedBytesMax: 100 * MiB,
  /** The size of the ignored paths that are uploaded because the command names them. A larger one needs `--with` or `--dataset`. */
  namedInputBytesMax: 256 * MiB,
  /** An ignored or outside path of up to this size is small, and is uploaded without a question about it. All of them together may have `namedInputBytesMax`. */
  smallInputBytesMax: 100 * MiB,
  /** The files and folders of a small path. Four times as many may be in all of them. */
  smallInputFilesMax: 5000,
  /** More ignored files, links or outside paths in one folder than this are planned as that folder. */
  inputCrowdMax: 16,
  /** The paths in the plan of one task, after that grouping. Further ones are not uploaded, and are named as left out. */
  inputRowsMax: 2000,
  /** How long the sizes of large folders are added up before a question. After that, it gives lower bounds. */
  inputMeasuringMsMax: 1500,
  /** The scripts and configs of a project that are searched for the paths and variables that it uses, the nearest to the working folder first. */
  surveyedFilesMax: 2000,
  /** Their size together. */
  surveyedBytesMax: 16 * MiB,
  /** The files that are searched before those, because the command's scripts name them. */
  surveyedNamedFilesMax: 200,
  /** This much of a list or table, such as `train.txt`, is searched for paths, half at each end. */
  surveyedListBytesMax: 16 * KiB,
  /** The outside paths that are followed in one file, half from each end. */
  mentionedPathsMax: 200,
  /** Predecessors of a task with `--after` whose results are uploaded whatever their size. Beyond the limit, results of the earliest are treated like any others. */
  resultsNeededTasksMax: 256,
  /** Folders whose modification times are copied with an upload or its results. Beyond the limit, the deepest get the time of the transfer. */
  folderTimesMax: 20_000,
  /** Paths that `--keep` can name for one task. */
  keptPathsMax: 256,
  /** Length of the path of a result within its folder. Deeper ones stay in the copy and are named, because Linux opens no path above 4096 bytes. */
  resultPathBytesMax: 3000,
  /** Paths that the record of one task names for each outcome, such as conflicts. `populi files ID` lists all. */
  namedPathsMax: 100,
  /** The tasks for which a copy keeps the files that they have added to a data set or replaced in it. */
  datasetLeftTasksMax: 1000,
  /** Files that are examined to tell whether a command has written into a folder that stays on the worker. */
  keptFolderProbesMax: 300,
  /** The snapshot for a single `populi run` copies a larger file only if it was just changed or can be cloned, because the upload usually starts at once. */
  folderSnapshotFileBytesMax: 16 * MiB,
  /** Bytes that are copied for the snapshot of a single `populi run`, the smallest files first. */
  folderSnapshotBytesMax: 256 * MiB,
  /** Bytes that are hashed at an upload or download of a server, the smallest files first. In a further file, a rewrite by git counts as an edit. */
  serverHashedBytesMax: 128 * MiB,
  /** Bytes that any other submission adds to the store, which takes about ten seconds. The other files are read at the upload, and `submit` says so. */
  storedAtOnceBytesMax: 8192 * MiB,
  /** The part of the disk that the store of snapshots and results may take, and at most half of the free space. Above it, content that no task needs is deleted, the oldest first. */
  storeDiskShare: 0.1,
  /** Files in the store of snapshots and results. Above the limit, the hourly clean-up deletes the oldest that no task needs. */
  storedFilesMax: 500_000,
  /** When the store needs space, content above this size is deleted first, so that the code of old tasks stays. */
  storedSmallFileBytesMax: MiB,
  /** Text that `populi diff` prints, and the largest file that it reads. Further files are only named. */
  diffBytesMax: 2 * MiB,
  /** Changed lines of one file that `populi diff` looks for. A file with more is only named. */
  diffLinesMax: 3000,
  /** Files that `populi diff` lists. The others are counted. */
  diffFilesMax: 2000,
  /** Results whose lists a node remembers for `--after`. Above the limit the oldest are forgotten, and `submit` says so. */
  loggedResultsMax: 1_000_000,
  /** The largest text file whose appended lines are merged. Both versions of a larger file are kept. */
  mergedTextBytesMax: 16 * MiB,
  /** A smaller folder is not uploaded while its task waits. It takes less than two seconds at 20 Mbit/s. */
  preparedFolderBytesMin: 4 * MiB,
  /** The files of a waiting task are fetched ahead only if they fit into this share of the worker's free space. */
  prefetchedDiskShare: 0.5,
  /** Files that were fetched for a task that has not started there are deleted after this time. */
  prefetchedKeptMs: 3 * 24 * 3_600_000,
  /** An attempt waits this long for the download of results that it should see. Then it starts, and says what it lacks. */
  resultsAwaitedMsMax: 300_000,
  /** How long an array member waits for large results of its own array. Members seldom read them, and a GPU is idle meanwhile. */
  memberResultsAwaitedMsMax: 30_000,
  /** How long `populi cancel` waits for the checkpoints of a task or the data of a server, at its submitter and again behind a keeper. Larger ones arrive afterwards. */
  cancelledCheckpointsMsMax: 30_000,
  /** Snapshots, and copies of folders, whose lists the files process keeps in memory. The others are read again. */
  cachedFoldersMax: 32,
  /** Folders that are watched in one copy, and changed paths in it. Above the limit, the whole copy is scanned for each array member. */
  watchedPathsMax: 10_000,
  /** Array members whose results could not be downloaded, as on a full disk. At the limit, the array starts no more members until some results have arrived. */
  undownloadedMembersMax: 256,
  /** Warnings about files in the record of one task. Later warnings appear only in its output. */
  folderWarningsMax: 8,
  /** `populi doctor` names results and displaced files that are deleted within this time unless somebody fetches them. */
  resultsExpiryWarningMs: 7 * 24 * 3_600_000,
  /** How long the newest snapshot of a folder, and the record of a `populi cp`, are kept to speed up the next transfer. */
  reusedRecordsKeptMs: 14 * 24 * 3_600_000,
  /** Free space that a download leaves on a disk of more than 20 GiB. Results that would take it wait at their worker. */
  downloadReserveBytesMax: 1024 * MiB,
  /** Files that a command has saved after Ctrl-C, and the data of a cancelled server, are downloaded at once up to this size. Larger results wait for `populi files --get`. So much of the smallest files comes from results that are too large or do not fit. */
  interruptedResultsBytesMax: 256 * MiB,
  /** Time for each call of git. After it, the folder is uploaded without git's view of it. */
  gitCallMsMax: 30_000,
  /** Without `--with .git`, a copy knows the messages and parents of the commits since the last tag and of this many more, for `git describe`. git reports an error for an older one. */
  describedCommitsMax: 5000,
  /** Without `--with .git`, a copy has the committed versions of changed files up to this total, for `git diff`. That fails for the largest ones. */
  committedVersionsBytesMax: 4 * MiB,
  /** A file that is still being written holds back the other checkpoints in its subfolder until it is this old. Then it counts as a log. A closed file that looks incomplete waits as long. */
  checkpointWriteMsMax: 600_000,
  /** Attempts to write a result while a program keeps changing the destination file. After them, both versions are kept. */
  placeAttemptsMax: 5,
  /** Copies by `populi cp` that a node makes or offers for others at a time. Above the limit, new ones are refused with `limit.exceeded`. */
  copiesMax: 64,
  /** A copy whose client has not polled it for this long is ended. The received data is kept for the next try. */
  copyUnaskedMsMax: 30_000,
  /** A copy whose connection was lost is given up after this long without a byte. */
  copySilenceMsMax: 600_000,
  /** Length of a path of `populi cp`: the longest that Linux opens. */
  copyPathCharsMax: 4096,
  /** The manifest of a folder: `datasetEntriesMax` files with paths of 130 bytes. A larger one is refused with `wire.malformed`. */
  folderManifestBytesMax: 512 * MiB,
  /** Files and folders in one data set, twice those of ImageNet. Above the limit, it is refused with `limit.exceeded`. */
  datasetEntriesMax: 3_000_000,
  /** For an ignored folder of this size, the notice names `--dataset` beside `--with`. */
  datasetAdvisedBytesMin: 100 * MiB,
  /** Data sets of one task. More are refused with `limit.exceeded`. */
  taskDatasetsMax: 32,
  /** The time in which a machine has to list a data set, as on a disk that has none of it in its cache. After that, the worker asks again. */
  datasetListingMsMax: 900_000,
  /** How long a task that has GPUs waits for the source of a data set. After that, its attempt fails. A task without them waits on. */
  datasetAwaitedMsMax: 60_000,
  /** Tasks and arrays for which a worker remembers that it has checked a data set. Above the limit, the oldest is checked again. */
  datasetChecksMax: 1024,
  /** Unfinished tasks and arrays that pin one version of a data set. Above the limit, the oldest pin is dropped. */
  datasetPinsMax: 1024,
  /** How long a worker keeps a state pinned for a submitter that does not answer: a week. After that, the state can be evicted. */
  datasetPinMsMax: 604_800_000,
  /** The states of one data set that a worker keeps for `retry`, beside those of unfinished tasks. Older ones are deleted. */
  datasetVersionsMax: 4,
  /**
   * The usual maximum of blocks per file. For larger files the block size grows, up to 16 MiB. Each block has a checksum for comparison
   * with an older version of the file.
   */
  fileBlocksUsual: 2000,
  /** The content that is sent with a list of files, before the receiver has asked for it. A hotspot needs a quarter of a second for it. */
  attachedBytesMax: 64 * KiB,
  /** The files in that content, and the small results that a worker remembers. */
  attachedFilesMax: 256,
  /** A hello or its reply inside a message between nodes, where it delays heartbeats. A larger one gets a connection of its own. */
  inlineOpeningBytesMax: 128 * KiB,
  /** Such replies that a node awaits at a time. Further transfers get a connection of their own. */
  inlineOpeningsMax: 16,
  /** Time without a byte after which a transfer counts as interrupted. The other side may have to read a large folder first. */
  filesSilentMsMax: 60_000,
  /** Copies of one folder, for commands that run in it at a time. Above the limit, a command is refused with `limit.exceeded`. */
  folderCopiesMax: 64,
  /** Trees that one node offers to others: each of its tasks may have one. Above the limit, new ones are refused with `limit.exceeded`. */
  filesServedMax: 1024,
  /** Connections to the port for files. Above the limit, new ones are closed. */
  filesConnectionsMax: 64,
  /** The part of the disk that copies of folders and results of tasks may take together. Above it, the copies that have been unused longest are deleted. */
  keptFilesDiskShare: 0.2,
  /** The fraction of the disk that copies of folders and results of tasks must leave free. */
  keptFilesDiskReserve: 0.05,
  /** Results wait this long at the worker for their submitter. Then they are deleted. */
  resultsKeptMs: 30 * 24 * 3_600_000,
  /** How long a worker keeps the results of a cancelled task, which are downloaded only when a user asks for them. */
  cancelledResultsKeptMs: 7 * 24 * 3_600_000,
  /** The description of a folder whose task is not known is deleted after this time. A folder is scanned before its task begins. */
  sentFolderUnknownMsMax: 24 * 3_600_000,
  /** A checkpoint of a running command is complete only when it is closed, and nothing has changed it for this long: programs write one in seconds, without a pause. */
  checkpointSettledMs: 10_000,
  /** How far apart two polls must have seen a checkpoint file unchanged: a little less than their interval. Until then it is not fetched. */
  checkpointObservedMs: 4000,
  /** The file to which the versions of a copy's record are appended: some hundred versions. Above the limit, only the newest one is kept. */
  copyStateFileBytesMax: 65_536,
  /** How long a keeper tries to store a folder on a full or unwritable disk, while the laptop has to stay awake. Then it refuses the task. */
  keeperDiskErrorMsMax: 60_000,
  /** The space that a worker holds back for a full disk: enough to collect about 2,000 folders or 100,000 files. Larger results stay in their copy until space is freed. */
  collectionReserveBytes: 8 * MiB,
  /** How long a stopping worker waits for a submitter to fetch the last checkpoint: about 3 GiB on a gigabit network. After it, another machine begins with the checkpoint before. */
  lastCheckpointMsMax: 30_000,
  /** Results up to this size are downloaded automatically. Larger ones wait on the worker until a user asks for them, because a laptop may lack the space. */
  resultDownloadBytesMax: 20 * 1024 * MiB,
  /** A task's other files move with its checkpoints, up to this size more than those have. A best model thus always fits, and a large cache does not cross the network at each save. */
  otherFilesBytesMax: 1024 * MiB,
  /** The standard error of a failed files process. Only the end is logged. */
  filesLastWordsCharsMax: 2000,
} as const
