/** The part of the limits about tasks on several machines. */
export const GROUP_LIMITS = {
  /** Machines of one task, each of which watches all the others. More are refused. Members do not need space among the unfinished tasks of their submitter. */
  groupMachinesMax: 8,
  /** How often a group asks machines to agree. After so many refusals it fails. */
  groupRoundsMax: 50,
  /** A member ends when it hears nothing for this long: of its submitter before the start, and of another member after it. */
  groupSilenceMsMax: 30_000,
  /** Completed members that a worker remembers for the other members, which ask every second. The oldest one is forgotten. */
  groupCompletedKeptMax: 1024,
  /** An unfinished line in the output of a member. A longer one is broken in the output of the group. */
  groupLineBytesMax: 65_536,
  /** A machine of a group with `--ray` waits this long for the head, which may first have to install gigabytes of packages. Then it fails. */
  rayHeadWaitMsMax: 1_800_000,
} as const
