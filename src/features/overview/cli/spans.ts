/** Lines of coloured text that fit into a terminal, also one without colours or Unicode. */

import type { CliIo } from '../../../cli/index.ts'
import {
  type ColouredSpan,
  printable,
  type TextColourizer,
  textWidth,
  truncateToWidth,
} from '../../../cli/render/index.ts'

export type Line = readonly ColouredSpan[]

export interface Display {
  readonly columns: number
  readonly paint: TextColourizer
  /** Whether the terminal shows more than ASCII. */
  readonly isUnicode: boolean
}

/** Whether the locale is UTF-8. Reads the locale variables in the same order as the C library. */
export function hasUnicode({ env }: Pick<CliIo, 'env'>): boolean {
  const locale = [env['LC_ALL'], env['LC_CTYPE'], env['LANG']].find(
    (value) => value !== undefined && value !== '',
  )
  return /utf-?8/i.test(locale ?? '')
}

const BARS = '▁▂▃▄▅▆▇█'
/** ASCII replacements for Unicode characters. */
const IN_ASCII: Readonly<Record<string, string>> = {
  ...Object.fromEntries([...BARS].map((bar, at) => [bar, '_.:-=+*#'[at] ?? '#'])),
  '…': '~',
  '·': '-',
  '°': ' ',
}

const inAscii = (text: string): string =>
  text.replace(/[^\x20-\x7e]/gu, (character) => IN_ASCII[character] ?? '?')

const textOf = (span: ColouredSpan): string => (typeof span === 'string' ? span : span[1])

/** Renders a line, truncated to the terminal's width. Text is sanitized, so that other machines cannot move the cursor. */
export function renderSpanLine(line: Line, { columns, paint, isUnicode }: Display): string {
  let columnsLeft = columns
  let text = ''
  for (const span of line) {
    const clean = printable(textOf(span))
    const shown = truncateToWidth(isUnicode ? clean : inAscii(clean), columnsLeft)
    const cut = isUnicode ? shown : inAscii(shown)
    columnsLeft -= textWidth(cut)
    text += typeof span === 'string' ? cut : paint(span[0], cut)
    if (columnsLeft <= 0) break
  }
  return text.trimEnd()
}

export const measureLineWidth = (line: Line): number =>
  line.reduce((sum, span) => sum + textWidth(printable(textOf(span))), 0)

/** Wraps between words, but not inside a command in backticks. Anything longer than a line is truncated when rendered. */
export function wrapAtWords(text: string, width: number): readonly string[] {
  const lines: string[] = []
  for (const word of printable(text).match(/(?:`[^`]*`|\S)+/g) ?? []) {
    const last = lines.at(-1)
    if (last !== undefined && textWidth(last) + 1 + textWidth(word) <= width)
      lines.splice(-1, 1, `${last} ${word}`)
    else lines.push(word)
  }
  return lines
}

/** Renders values from 0 to `max` as a sparkline. Each bar is the mean of one bucket, and an empty bucket is blank. */
export function renderSparkline(values: readonly (number | undefined)[], width: number, max = 100): string {
  const bars = Array.from({ length: width }, (_, at) => {
    const from = Math.floor((at * values.length) / width)
    const part = values.slice(from, Math.max(from + 1, Math.floor(((at + 1) * values.length) / width)))
    const known = part.filter((value) => value !== undefined)
    if (known.length === 0) return ' '
    const mean = known.reduce((sum, value) => sum + value, 0) / known.length
    return BARS[Math.min(BARS.length - 1, Math.floor((mean / max) * BARS.length))] ?? ' '
  })
  return bars.join('')
}
