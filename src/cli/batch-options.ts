/** The options of `submit` for retries, dependencies and keepers. */

import type { Command } from 'commander'
import { CodedError, LIMITS, type TaskId } from '../base/index.ts'
import { Refused, valueFrom, wordKind } from '../base/values/index.ts'
import type { RunRequest } from '../node/control/index.ts'
import { numberOption } from './options.ts'

type Dependencies = readonly { readonly typed: string; readonly anyEnd: boolean }[]

export interface BatchOptions {
  readonly retries?: number
  readonly after?: Dependencies
  readonly keeper?: string
}

export const addRetriesOption = (command: Command): Command =>
  command.option(
    '--retries <n>',
    'repeat a command that fails up to this many times, after 30 s, 1 min, 2 min and so on',
    numberOption('--retries', LIMITS.retriesMax),
  )

export function addBatchOptions(command: Command): Command {
  return addRetriesOption(command)
    .option(
      '--after <id>',
      'start when this task has completed, or with ID:any when it has ended; can be repeated',
      afterOption,
    )
    .option(
      '--keeper <node>',
      'hand the task to this machine, so that it goes on while this one sleeps; `here` keeps it (default: a laptop chooses one)',
    )
}

/** Slurm's `afterok:1:2` and `afterany:1:2` in our form. */
function fromSlurm(part: string): readonly string[] {
  const [kind, ...ids] = part.toLowerCase().split(':')
  if (ids.length === 0 || (kind !== 'afterok' && kind !== 'afterany')) return [part]
  return ids.map((id) => (kind === 'afterany' ? `${id}:any` : id))
}

const DEPENDENCIES = wordKind(
  'a task from `populi tasks`, such as 4711, 4711:any, download or last',
  (text) => {
    const parts = text.split(/[ ,]+/).flatMap(fromSlurm)
    // `4711:ok` is more likely a wrong condition than a name.
    if (parts.some((part) => /^(:|$)|^\d+:(?!any$)/i.test(part))) return new Refused()
    return parts.map((part) => ({ typed: part.replace(/:any$/i, ''), anyEnd: /:any$/i.test(part) }))
  },
)

function afterOption(text: string, before: Dependencies = []): Dependencies {
  const all = [...before, ...valueFrom(DEPENDENCIES, '--after', text)]
  const got = new Set(all.map(({ typed }) => typed)).size
  const max = LIMITS.dependenciesMax
  if (got > max) throw new CodedError('limit.exceeded', { what: 'the number of tasks in --after', got, max })
  return all
}

type Find = (typed: string) => Promise<TaskId>

async function found(after: Dependencies, find: Find): Promise<RunRequest['after']> {
  const all = new Map<TaskId, boolean>()
  for (const { typed, anyEnd } of after) {
    const id = await find(typed)
    all.set(id, anyEnd && all.get(id) !== false)
  }
  return Array.from(all, ([taskId, anyEnd]) => ({ taskId, anyEnd }))
}

/** @throws CodedError `input.invalid` */
export async function batchOf(
  { retries, after, keeper }: BatchOptions,
  find: Find,
): Promise<Pick<RunRequest, 'retries' | 'after' | 'keeper'>> {
  return {
    ...(retries === undefined ? {} : { retries }),
    ...(keeper && { keeper }),
    ...(after && { after: await found(after, find) }),
  }
}
