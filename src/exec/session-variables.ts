/** Keeps the shell in which the node was started out of the environment of its commands (ADR 0039). */

import { realpathSync } from 'node:fs'
import { resolve } from 'node:path'
import { tryOrUndefined } from '../base/index.ts'

/**
 * The variables that describe one shell, terminal or login, or let a program control it. Those that lead to a service of the account,
 * such as `SSH_AUTH_SOCK` and `DISPLAY`, are passed on, because commands use them.
 */
const SESSION_VARIABLES = [
  /^(PWD|OLDPWD|SHLVL|_)$/,
  /^(TERM|TERMCAP|COLORTERM|COLORFGBG|COLUMNS|LINES|GPG_TTY|WINDOWID)$/,
  /^(TERM_PROGRAM(_VERSION)?|VTE_VERSION|KITTY_WINDOW_ID|WEZTERM_PANE|WT_SESSION|VSCODE_IPC_HOOK_CLI)$/,
  /^(TMUX|TMUX_PANE|STY|ZELLIJ|ZELLIJ_PANE_ID|ZELLIJ_SESSION_NAME)$/,
  /^SSH_(CLIENT|CONNECTION|TTY|ORIGINAL_COMMAND)$/,
]

export const isSessionVariable = (name: string): boolean => SESSION_VARIABLES.some((one) => one.test(name))

/** The `PWD` of a program that starts in `cwd`. It keeps symbolic links, except that `..` leads to the parent of a link's target. */
export const resolvePwd = (cwd = '.'): string | undefined =>
  tryOrUndefined(() => (cwd.split('/').includes('..') ? realpathSync.native(cwd) : resolve(cwd)))
