/** The options of `submit` for retries, dependencies and arrays. */

import type { Command } from 'commander'
import { CodedError, LIMITS, type TaskId } from '../base/index.ts'
import { type Ranges, Refused, rangesKind, valueFrom, wordKind } from '../base/values/index.ts'
import type { RunRequest } from '../node/control/index.ts'
import { numberOption } from './options.ts'

type Dependencies = readonly { readonly typed: string; readonly anyEnd: boolean }[]

export interface BatchOptions {
  readonly retries?: number
  readonly after?: Dependencies
  readonly array?: { readonly indices: Ranges; readonly atOnce: number | undefined }
  readonly atOnce?: number
  readonly keeper?: string
}

/** Tasks without GPUs reserve nothing, so a machine would start all that it is given. */
const AT_ONCE_DEFAULT = 4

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
      '--array <numbers>',
      'run the command once for each number, such as 1-100, 3,7-9 or 0-90:10, with %N for --at-once N; it finds its number in $POPULI_ARRAY_INDEX',
      arrayOption,
    )
    .option(
      '--at-once <n>',
      `members of the array that may be unfinished at the same time (default: ${AT_ONCE_DEFAULT})`,
      atOnceOption,
    )
    .option(
      '--keeper <node>',
      'hand the task to this machine, so that it goes on while this one sleeps; `here` keeps it (default: a laptop chooses one)',
    )
}

const atOnceOption = numberOption('--at-once', LIMITS.arrayAtOnceMax, 1)

function arrayOption(text: string): BatchOptions['array'] {
  const [, numbers = text, atOnce] = /^(.*)%\s*(\d+)\s*$/.exec(text) ?? []
  const indices = valueFrom(rangesKind(LIMITS.arrayMembersMax), '--array', numbers)
  return { indices, atOnce: atOnce === undefined ? undefined : atOnceOption(atOnce) }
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
  { retries, after, array, atOnce, keeper }: BatchOptions,
  find: Find,
): Promise<Pick<RunRequest, 'retries' | 'after' | 'array' | 'keeper'>> {
  if (atOnce !== undefined && array === undefined)
    throw new CodedError('input.invalid', {
      field: '--at-once',
      got: atOnce,
      accepts: 'the option --array beside it',
    })
  return {
    ...(retries === undefined ? {} : { retries }),
    ...(keeper && { keeper }),
    ...(after && { after: await found(after, find) }),
    ...(array && { array: { indices: array.indices, atOnce: atOnce ?? array.atOnce ?? AT_ONCE_DEFAULT } }),
  }
}
