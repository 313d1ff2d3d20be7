/** The part of the limits about keeping a machine awake. */
export const AWAKE_LIMITS = {
  /** How long a node must have been working before it takes a sleep lock, so that one short task starts no lock process. */
  sleepLockWorkMsMin: 1000,
  /** Time for which a sleep lock outlasts the work. It bridges the gaps between tasks or requests, in which an idle desktop would suspend at once. */
  sleepLockLingerMsMax: 30_000,
  /** Time until a node with work notices that the work has ended, or that the machine runs on its battery. */
  sleepLockPollMsMax: 2000,
  /** Time before a sleep lock that was refused or lost is tried again. The owner may have logged in or added a polkit rule by then. */
  sleepLockRetryMsMin: 60_000,
  /** Time for which a node delays a suspend to bind its tasks, below the five seconds that logind grants by default. After it, the machine sleeps anyway. */
  beforeSleepMsMax: 3000,
  /** Time that logind has to answer `populi doctor`, which includes the start of polkit. After it, there is no finding. */
  sleepLockProbeMsMax: 5000,
  /** Error output of a program that holds a sleep lock, which is one line. The rest is not logged. */
  sleepLockErrorCharsMax: 1000,
} as const
