export interface ErrorEntry {
  /** Says what happened. `{name}` is replaced by the detail of that name. */
  readonly sentence: string
  readonly httpStatus: number
  /** Exit code of the CLI: 2 wrong use, 3 not found, 4 refused, 5 unavailable (try again), 6 damaged data, 1 any other failure. A command that cannot be started gives 126 or 127, as in a shell. */
  readonly exitCode: number
  /** Says what the user can do, with the next command to run if there is one. */
  readonly hint: string
}

export const entry = (sentence: string, httpStatus: number, exitCode: number, hint: string): ErrorEntry => ({
  sentence,
  httpStatus,
  exitCode,
  hint,
})
