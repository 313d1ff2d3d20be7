import { LIMITS } from '../../base/index.ts'
import { Refused, wordKind } from '../../base/values/index.ts'

export const SCHEDULE_NAME = wordKind(
  `1 to ${LIMITS.taskNameCharsMax} letters, digits, dots, hyphens and underscores, such as nightly-backup`,
  (text) =>
    /^[\p{L}\p{N}][\p{L}\p{M}\p{N}._-]*$/u.test(text) && text.length <= LIMITS.taskNameCharsMax
      ? text
      : new Refused(),
)
