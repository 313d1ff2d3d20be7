/** The options of `submit` for retries, dependencies and arrays. */
import type { Command } from 'commander'
import { CodedError, LIMITS, taskId } from '../base/index.ts'
import { type Ranges, Refused, rangesKind, valueFrom, wordKind } from '../base/values/index.ts'
import type { RunRequest } from '../node/control/index.ts'
import { numberOption } from './options.ts'

type Dependencies = NonNullable<RunRequest['after']>

export interface BatchOptions {
  readonly retries?: number
  readonly after?: Dependencies
  readonly array?: { readonly indices: Ranges; readonly atOnce: number | undefined }
  readonly atOnce?: number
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
      'start when this task of this node has completed, or with ID:any when it has ended; can be repeated',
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
}

const atOnceOption = numberOption('--at-once', LIMITS.arrayAtOnceMax, 1)

function arrayOption(text: string): BatchOptions['array'] {
  const [, numbers = text, atOnce] = /^(.*)%\s*(\d+)\s*$/.exec(text) ?? []
  const indices = valueFrom(rangesKind(LIMITS.arrayMembersMax), '--array', numbers)
  return { indices, atOnce: atOnce === undefined ? undefined : atOnceOption(atOnce) }
}

/** Slurm's `afterok:1:2` and `afterany:1:2` in our form. */
function fromSlurm(part: string): readonly string[] {
  const [kind, ...ids] = part.split(':')
  if (ids.length === 0 || (kind !== 'afterok' && kind !== 'afterany')) return [part]
  return ids.map((id) => (kind === 'afterany' ? `${id}:any` : id))
}

const DEPENDENCIES = wordKind('the id of a task from `populi tasks`, such as 4711 or 4711:any', (text) => {
  const parts = text.toLowerCase().split(/[ ,]+/).flatMap(fromSlurm)
  if (!parts.every((part) => /^\d+(:any)?$/.test(part))) return new Refused()
  return parts.map((part) => ({ id: part.replace(':any', ''), anyEnd: part.endsWith(':any') }))
})

function afterOption(text: string, before: Dependencies = []): Dependencies {
  const all = new Map(before.map((one) => [one.taskId, one.anyEnd]))
  for (const { id, anyEnd } of valueFrom(DEPENDENCIES, '--after', text))
    all.set(taskId(id), anyEnd && all.get(taskId(id)) !== false)
  const max = LIMITS.dependenciesMax
  if (all.size > max)
    throw new CodedError('limit.exceeded', { what: 'the number of tasks in --after', got: all.size, max })
  return Array.from(all, ([id, anyEnd]) => ({ taskId: id, anyEnd }))
}

/** @throws CodedError `input.invalid` */
export function batchOf({
  retries,
  after,
  array,
  atOnce,
}: BatchOptions): Pick<RunRequest, 'retries' | 'after' | 'array'> {
  if (atOnce !== undefined && array === undefined)
    throw new CodedError('input.invalid', {
      field: '--at-once',
      got: atOnce,
      accepts: 'the option --array beside it',
    })
  return {
    ...(retries === undefined ? {} : { retries }),
    ...(after && { after }),
    ...(array && { array: { indices: array.indices, atOnce: atOnce ?? array.atOnce ?? AT_ONCE_DEFAULT } }),
  }
}
