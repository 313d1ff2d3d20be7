/** Recognizes sweeps that are written as for other tools. Each is also a valid `--grid`, so it gets a notice and runs as typed. */

import { type Notice, notice, quoteForShell } from '../base/index.ts'
import type { GridAxis } from '../node/task-options/index.ts'

const NEXT_NAME = /[,;\s]+(?=[A-Za-z][\w.-]*=)/
const RANGE = /^\{?(-?\d+)\.\.(-?\d+)\}?$/
const BRACKETS = /^[[({](.*,.*)[\])}]$/
/** A longer range is left to `seq`. */
const SPELLED_VALUES_MAX = 12

export function listMisreadAxis({ name, values }: GridAxis): Notice[] {
  const tell = (word: string, effect: string, ...axes: string[]): Notice[] =>
    notice('task.placeholder', {
      word: quoteForShell([word]),
      advice: `\`${axes.map((axis) => `--grid ${axis}`).join(' ')}\` ${effect}`,
    })
  const quote = (axis: string): string => quoteForShell([axis])
  const [first = ''] = values

  // Values such as `opt=sgd,opt=adam` are overrides for the command.
  const [own = '', ...others] = values.join().split(NEXT_NAME)
  const names = new Set(others.map((axis) => axis.split('=')[0]))
  if (others[0] !== undefined && !own.includes('=') && names.size === others.length)
    return tell(
      others[0].replace(/,.*/s, ''),
      'combines several names',
      ...[`${name}=${own}`, ...others].map(quote),
    )

  const range = values.find((value) => RANGE.test(value))
  if (range !== undefined)
    return tell(range, 'makes a member for each number', `${name}=${values.map(spellRange)}`)

  const items = (BRACKETS.exec(first)?.[1] ?? first).split(BRACKETS.test(first) ? /\s*,\s*/ : /[;\s]+/)
  if (values.length > 1 || items.length === 1) return []
  return tell(first, 'makes a member for each value', quote(`${name}=${items}`))
}

/** @returns the value as a part of a shell word. */
function spellRange(value: string): string {
  const [from, to] = RANGE.exec(value)?.slice(1).map(Number) ?? []
  if (from === undefined || to === undefined) return quoteForShell([value])
  const [low, high] = [Math.min(from, to), Math.max(from, to)]
  if (high - low >= SPELLED_VALUES_MAX) return `$(seq -s, ${low} ${high})`
  return Array.from({ length: high - low + 1 }, (_, at) => low + at).join()
}
