import type { TaskOption } from '../../node/task-options/index.ts'

/** Carries the launcher's source code. As a command-line argument, the code would clutter the output of `ps`. */
export const RAY_LAUNCHER_VARIABLE = 'POPULI_RAY_LAUNCHER'

export const RAY_OPTION: TaskOption = {
  flag: '--ray',
  help: 'with `--machines`: start Ray on all of them, and run the command once, on the head',
  field: 'ray',
  entries: ['run', 'submit'],
}
