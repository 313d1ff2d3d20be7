import type { Command } from 'commander'
import { LIMITS } from '../../../base/index.ts'
import { formatDuration } from '../../../base/values/index.ts'
import { addCommand, type Cli } from '../../../cli/index.ts'
import { joinWithAnd } from '../../../cli/render/index.ts'
import { WAKE_CALLS, type WakeProgressEvent } from '../spec.ts'

const WAIT = formatDuration(LIMITS.wakeWaitMsMax)

export function addWake(cli: Cli, program: Command): void {
  addCommand(cli, program, 'wake', {
    group: 'machines',
    summary: 'wake a sleeping machine with wake-on-LAN',
    description: `A node that is awake in the network of that machine sends the magic packet, so this machine may be anywhere. The command waits up to ${WAIT} for an answer. The machine must allow it (\`populi wakeable on\`). Tasks, shells, copies, forwards, schedules and requests for models wake it by themselves.`,
    examples: ['populi wake desk'],
    run: (_, [node = '']) =>
      cli.clientOf(WAKE_CALLS).wake({ node }, (notice) => cli.answer(notice, textOf), cli.untilEnd),
  }).argument('<node>', 'as `populi nodes` lists it')
}

/** Wakes a machine on behalf of another command, keeping progress messages off that command's standard output. */
export const wakeBeforeCommand = (cli: Cli, node: string): Promise<void> =>
  cli.clientOf(WAKE_CALLS).wake({ node }, (notice) => cli.say(`populi: ${textOf(notice)}`), cli.untilEnd)

function textOf(notice: WakeProgressEvent): string {
  const { node } = notice
  if (notice.type === 'sent')
    return `${joinWithAnd(notice.by)} sent the magic packet to ${node}. Waiting up to ${WAIT} for it.\n`
  if (notice.tookMs === undefined) return `${node} is awake already.\n`
  return `${node} is awake after ${formatDuration(notice.tookMs)}.\n`
}
