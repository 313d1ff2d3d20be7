/** Logs at most one line per subject and minute, so that a misbehaving peer cannot fill the log. */
import type { Clock, LogFields, Logger } from '../base/index.ts'

const INTERVAL_MS = 60_000
/** The maximum number of subjects tracked. At the limit the map is cleared, which costs a few repeated lines. */
const SUBJECTS_MAX = 1000

export class LogThrottle {
  private readonly logger: Logger
  private readonly clock: Clock
  private readonly subjects = new Map<string, { loggedAtMs: number; suppressed: number }>()

  constructor(logger: Logger, clock: Clock) {
    this.logger = logger
    this.clock = clock
  }

  warn(subject: string, fields: LogFields, message: string): void {
    const now = this.clock.now()
    const known = this.subjects.get(subject)
    if (known !== undefined && now - known.loggedAtMs < INTERVAL_MS) {
      known.suppressed += 1
      return
    }
    if (this.subjects.size >= SUBJECTS_MAX) this.subjects.clear()
    this.subjects.set(subject, { loggedAtMs: now, suppressed: 0 })
    this.logger.warn({ ...fields, suppressed: known?.suppressed ?? 0 }, message)
  }
}
