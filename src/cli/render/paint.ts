import type { CliIo, OutputSink } from '../io.ts'

export type Colour = 'bold' | 'dim' | 'red' | 'green' | 'yellow' | 'cyan'

/** A piece of a line: plain text, or text with a colour. */
export type ColouredSpan = string | readonly [colour: Colour, text: string]

/** Colours a text, or returns it unchanged when colours are off. */
export type TextColourizer = (colour: Colour, text: string) => string

/** SGR codes (ECMA-48) that switch a colour on and off. */
const CODES: Readonly<Record<Colour, readonly [on: number, off: number]>> = {
  bold: [1, 22],
  dim: [2, 22],
  red: [31, 39],
  green: [32, 39],
  yellow: [33, 39],
  cyan: [36, 39],
}

/** Uses colours only on a terminal that supports them, and never when `NO_COLOR` is set (no-color.org). */
export function createColourizer(io: CliIo, sink: OutputSink): TextColourizer {
  const colourless = (io.env['NO_COLOR'] ?? '') !== '' || io.env['TERM'] === 'dumb'
  if (!sink.isTerminal || colourless) return (_, text) => text
  return (colour, text) => `\u001b[${CODES[colour][0]}m${text}\u001b[${CODES[colour][1]}m`
}
