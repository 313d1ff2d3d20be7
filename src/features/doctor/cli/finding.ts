import { CodedError, type ErrorCode, type ErrorDetails } from '../../../base/index.ts'

/** One thing that is wrong. */
export interface Finding {
  /** A code of `docs/reference/errors.md`, of `docs/reference/reasons.md`, or of a warning of `populi status`. */
  readonly code: string
  /** The machine that it is about, and where the command of the hint belongs unless the hint names another one. */
  readonly node: string
  /** What is wrong and what follows from it. */
  readonly message: string
  /** What mends it, with the command to type. */
  readonly hint: string
}

export const finding = (node: string, code: ErrorCode, details: ErrorDetails = {}): Finding =>
  findingOf(node, new CodedError(code, details))

export const findingOf = (
  node: string,
  { code, message, hint }: { readonly code: string; readonly message: string; readonly hint: string },
): Finding => ({ code, node, message, hint })
