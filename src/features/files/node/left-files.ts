import type { TaskView } from '../../../node/control/index.ts'

/** Warns of the tasks in `--after` whose files are still on their worker, as after a cancel or a reboot. */
export const warnAboutLeftFiles = (before: readonly TaskView[], path: string | undefined): string[] =>
  before
    .filter(({ state }) => state === 'failed' || state === 'cancelled')
    .filter(({ folder }) => folder?.path === path && (folder?.unfetched || folder?.home?.state === 'kept'))
    .map(
      ({ taskId }) =>
        `the command starts without the files that task ${taskId} in --after has left on its worker; \`populi files ${taskId} --get\` fetches them`,
    )
