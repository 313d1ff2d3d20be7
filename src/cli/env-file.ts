/**
 * Parses an env file. It accepts the syntax on which dotenv, Docker Compose and a shell agree. Where they differ, the line is refused,
 * because a wrong token shows only hours later, as a refused login. Errors never quote the file.
 */
import { CodedError } from '../base/index.ts'

const NAME = /^[ \t]*(?:export[ \t]+)?([A-Za-z_]\w*)[ \t]*=/
const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', '"': '"', '\\': '\\', $: '$' }
/** A variable reference, which a shell and Compose expand but Docker does not. */
const REFERENCE = /\$[{(A-Za-z_]/
const QUOTED = { "'": /^'([^']*)'/, '"': /^"((?:[^"\\]|\\.)*)"/s } as const
const EXPANDS =
  'has a `$` that other programs would expand; put the value in single quotes to keep it as it is'

/** If a variable is set twice, the last value wins. @param path names the file in errors. @throws CodedError `secret.env_file_invalid` */
export function parseEnvFile(path: string, text: string): ReadonlyMap<string, string> {
  const values = new Map<string, string>()
  // Strip byte order marks at the start of any line, because files joined with `cat` can have one per part.
  let rest = text.replace(/\r+\n?/g, '\n').replace(/^\uFEFF/gm, '')
  for (let line = 1; rest !== ''; ) {
    const refuse = (flaw: string): never => {
      throw new CodedError('secret.env_file_invalid', { path, line, flaw })
    }
    let length = firstLine(rest).length
    if (!/^\s*(#|$)/.test(firstLine(rest))) {
      const [head = '', name = ''] = NAME.exec(rest) ?? refuse(flawOfHead(firstLine(rest)))
      const read = valueAt(rest.slice(head.length), refuse)
      const isTwo =
        /^\s*export\s/.test(head) &&
        /^[^\s"']*\s+[A-Za-z_]\w*=/.test(rest.slice(head.length, head.length + read.value.length))
      if (isTwo) refuse('sets two variables; give each its own line')
      values.set(name, read.value)
      length = head.length + read.length
    }
    line += rest.slice(0, length).split('\n').length
    rest = rest.slice(length + 1)
  }
  return values
}

const flawOfHead = (line: string): string =>
  /^\s*[\w.-]+\s*=/.test(line)
    ? 'has a name that a shell does not accept; use letters, digits and `_`'
    : 'does not have the form NAME=VALUE'

const firstLine = (text: string): string => /^[^\n]*/.exec(text)?.[0] ?? ''

/** Parses the value at the start of `text`. @returns the value, and the number of characters up to the end of its last line. */
function valueAt(text: string, refuse: (flaw: string) => never): { value: string; length: number } {
  const line = firstLine(text)
  const start = line.length - line.trimStart().length
  const quote = line[start] ?? ''
  if (/[`‘’‚“”„]/.test(quote)) refuse('has a value in quotes other than \' and "')
  if (quote !== '"' && quote !== "'") {
    const value = line.replace(/\s#.*/s, '').trim()
    return REFERENCE.test(value) ? refuse(EXPANDS) : { value, length: line.length }
  }
  const [whole = '', inner = ''] = QUOTED[quote].exec(text.slice(start)) ?? refuse('has no closing quote')
  const after = firstLine(text.slice(start + whole.length))
  if (!/^\s*(#|$)/.test(after)) refuse('has a quote that is not closed, or text after the closing quote')
  const length = start + whole.length + after.length
  if (quote === "'") return { value: inner, length }
  if (REFERENCE.test(inner.replace(/\\./gs, ' '))) refuse(EXPANDS)
  return { value: inner.replace(/\\(.)/gs, (both, one: string) => ESCAPES[one] ?? both), length }
}
