import { KiB } from '../units.ts'

/** The part of the limits about schedules. Replicas apply the log by the first six, so changing one needs a protocol feature. */
export const SCHEDULE_LIMITS = {
  /** Schedules of one mesh. A long crontab has a few dozen lines. Above the limit, a new one is refused. */
  schedulesMax: 200,
  /** One version of a schedule as JSON, with its command and variables. Every admin keeps all versions in memory. A larger one is refused. */
  scheduleBytesMax: 16 * KiB,
  /** The name of a schedule in UTF-8, which is enough for the longest name of a task in any script. */
  scheduleNameBytesMax: 512,
  /** The sentence that says why a run failed or was missed. A longer one is cut. */
  scheduleWhyCharsMax: 300,
  /** Versions of a schedule that a rollback can return to, the present one included. Older ones are deleted. */
  scheduleVersionsMax: 5,
  /** Ended runs that a schedule lists: two weeks of a nightly one. A machine keeps as many ended tasks of each schedule, of each model that it starts, and of ssh connections, so that they do not displace other tasks. */
  scheduleRunsKeptMax: 14,
  /** The longest time for which a missed run can still catch up: enough for a yearly schedule. */
  scheduleLateMsMax: 366 * 86_400_000,
  /** Missed due times that the leader counts one by one, which takes some milliseconds. More are shown as "1000 or more". */
  scheduleMissedCountedMax: 1000,
  /** A leader whose clock differs by this much from those of most voters begins no runs, and hands over to one of them. */
  scheduleClocksApartMsMax: 60_000,
  /** A schedule whose last due time is further in the future than this is set back to the present. Otherwise it waits for that time. */
  scheduleAheadMsMax: 3_600_000,
  /** How long the leader waits before that, because its clock may be behind after a boot, until it is synchronised. */
  scheduleRewindDelayMs: 300_000,
} as const
