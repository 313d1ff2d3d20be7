import type { Command } from 'commander'
import { addCommand, type Cli } from '../../../cli/index.ts'
import { OVERVIEW_CALLS } from '../spec.ts'

/** The width when the output is not a terminal. */
const COLUMNS = 100

export function addTop(cli: Cli, program: Command): void {
  addCommand<{ readonly once?: boolean }>(cli, program, 'top', {
    group: 'mesh',
    summary: 'watch GPUs, tasks and problems of all machines',
    description:
      'The screen is refreshed every two seconds. Arrows select, Enter opens, `l` shows the output of a task, `c` stops it, `d` drains a machine, `t` lists all tasks, `s` the schedules and `m` the models, `/` filters, `?` lists the keys, and `q` leaves. Without a terminal, one snapshot is printed.',
    examples: ['populi top', 'populi top --once', 'populi top --json'],
    run: async ({ once }) => {
      const { io, display, json } = cli
      const view = await cli.clientOf(OVERVIEW_CALLS).overview()
      const isLive = once !== true && !json && io.stdout.isTerminal && io.env['TERM'] !== 'dumb'
      if (isLive && (io.isStdinTerminal || io.terminal.streams.length > 0)) {
        const { InteractiveTopScreen } = await import('./top-screen.ts')
        return new InteractiveTopScreen(cli, view).run()
      }
      // Imported lazily, so that other commands start faster.
      const [{ renderTopSnapshot }, { hasUnicode }, { readModels, readSchedules }] = await Promise.all([
        import('./picture.ts'),
        import('./spans.ts'),
        import('./read-lists.ts'),
      ])
      // Errors are ignored, because only an admin may list schedules, and the snapshot is useful without these lists.
      const [schedules, models] = await Promise.all(
        (json ? [] : [readSchedules, readModels]).map((read) => read(cli).catch(() => undefined)),
      )
      const now = io.now()
      const size = { columns: display.width ?? COLUMNS, paint: display.paint, isUnicode: hasUnicode(io) }
      await cli.answer(
        view,
        () =>
          `${renderTopSnapshot({ view: { ...view, ...schedules, ...models }, heardAt: now, now }, size).join('\n')}\n`,
      )
    },
  }).option('--once', 'print one snapshot and exit')
}
