/** A shell reports a program that a signal has ended as this plus the number of the signal. */
export const EXIT_SIGNAL_BASE = 128

/** Whether a command has exited by itself, and no signal has ended it or the program that its shell ran. */
export const hasExitedItself = ({ exitCode }: { readonly exitCode?: number | undefined }): boolean =>
  exitCode !== undefined && exitCode < EXIT_SIGNAL_BASE
