/** An entry of the one list of problems that `status`, `doctor`, `top`, the page and the metrics render. */
import type { CodedError } from '../../base/index.ts'
import type { ProblemView } from './views/node-view.ts'

export interface Problem extends Partial<ProblemView> {
  /**
   * Every view shows a `fault`, and `doctor` exits with 1. A `warning` is a fault that `up` prints too, as one text. A `caution` is a risk
   * in something that works: only `doctor` mentions it, and exits with 0.
   */
  readonly kind: 'fault' | 'warning' | 'caution'
  readonly code: string
  readonly fault: string
  /** The whole text of a warning that has a separate `remedy`. */
  readonly text?: string
}

/** @param about the machine, device, task or schedule, if the message of the error does not name it or a view should link to it. */
export function buildProblem(
  { code, message, hint }: Pick<CodedError, 'message' | 'hint'> & { readonly code: string },
  about: Partial<ProblemView> = {},
): Problem {
  return { kind: 'fault', code, fault: message, remedy: hint, ...about }
}

/** @param text says what is wrong, and after a semicolon what to do. */
export const buildWarning = (text: string): Problem => ({ kind: 'warning', code: 'warning', fault: text })

export const buildCaution = (text: string): Problem => ({ kind: 'caution', code: 'caution', fault: text })

/** The field `problems` of a status. All warnings have the code `warning` there. */
export const buildProblemViews = (problems: readonly Problem[]): readonly ProblemView[] =>
  problems.flatMap(({ kind, text, node, subject, remedy, ...rest }): ProblemView | [] => {
    if (kind === 'caution') return []
    if (kind === 'fault') return { ...rest, node, subject, remedy }
    return { code: 'warning', node, subject, fault: text ?? rest.fault, remedy: undefined }
  })
