import { KiB, MiB } from '../units.ts'

/** The part of the limits about data on disk. */
export const STORE_LIMITS = {
  /** The write buffer of LevelDB and its log file. It is replayed in well under a second when the store opens, and held twice while it is written out. */
  storeWriteBufferBytesMax: 4 * MiB,
  /** LevelDB's cache of table blocks. It is small, because records are only read at the start. */
  storeBlockCacheBytesMax: 4 * MiB,
  /** Tables of 2 MiB each that LevelDB keeps open: 256 MiB of history without opening a file again. */
  storeOpenFilesMax: 128,
  /** Records that wait for the disk: the largest snapshot and some more. Above the limit, a write is refused with `limit.exceeded`. */
  storeQueueBytesMax: 160 * MiB,
  /** Effects of applied entries that wait for the next synced batch. Above the limit, they get a batch of their own. */
  storeDeferredBytesMax: MiB,
  /** Time between an acknowledgement and the write of the high-water mark. A killed process may forget this much of the mark. */
  storeMarkWritePauseMs: 50,
  /** Time between two syncs of the high-water mark, which compete with the syncs of the batches. */
  storeMarkSyncPauseMs: 100,

  /** Free space that task output leaves on the disk for the database: three write buffers and a compaction of 20 MiB. On a small disk it is a quarter of the disk. Below it, long logs lose their oldest part, and `populi status` lists a problem. */
  diskReserveBytesMax: 32 * MiB,
  /** Newest output of one task that is kept. Above the limit, its oldest segment is deleted, and readers are told so. */
  outputLogBytesMax: 64 * MiB,
  /** Segment files for the output of one task. A new one begins after each gap. Above the limit, the oldest is deleted. */
  outputLogSegmentsMax: 256,
  /** Output of all tasks that a node keeps as submitter, and again as worker: 30 logs of maximum size, or thousands of usual ones. Above the limit, the oldest segment of the log that was written to longest ago is deleted. */
  outputLogsBytesMax: 2048 * MiB,
  /** One segment file of an output log: a sixteenth of the log. Segments are deleted as a whole. */
  outputSegmentBytesMax: 4 * MiB,
  /** Output under one checksum. A damaged byte costs at most this much and the rest of its segment. Longer output is split. */
  outputFrameBytesMax: 64 * KiB,
  /** Output in one write and sync: several full pieces, and 300 MB/s if a sync takes 10 ms. The next write takes the rest. */
  outputWriteBytesMax: 3 * MiB,
  /** Output that is read from a log at a time: at least one frame. */
  outputReadBytesMax: 256 * KiB,
  /** Open files of output logs: more commands than a machine runs at a time. Above the limit, the file that has been unused longest is closed. */
  outputOpenFilesMax: 64,

  /** Time between two checks that the data directory still exists. A check takes some microseconds. */
  folderPollMs: 5000,

  /** Corruptions that `populi store check` lists in its text output. `--json` lists all of them. */
  damageShownMax: 24,
} as const
