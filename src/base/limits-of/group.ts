/** The part of the limits about tasks on several machines. */
export const GROUP_LIMITS = {
  /** Machines of one task, each of which watches all the others. More are refused. Ranks are exempt from the submitter's limit of unfinished tasks. */
  groupMachinesMax: 8,
  /** Rounds in which a group asks machines to accept its ranks. After this many refusals the group fails. */
  groupRoundsMax: 50,
  /** A rank ends after this long without a message: from its submitter before the start, or from another rank afterwards. */
  groupSilenceMsMax: 30_000,
  /** Completed ranks that a worker remembers for the other ranks, which poll every second. The oldest one is forgotten. */
  groupCompletedKeptMax: 1024,
  /** An unfinished line in the output of a rank. A longer line is split in the output of the group. */
  groupLineBytesMax: 65_536,
  /** A machine of a group with `--ray` waits this long for the head, which may first have to install gigabytes of packages. Then it fails. */
  rayHeadWaitMsMax: 1_800_000,
} as const
