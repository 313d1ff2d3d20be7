/**
 * Parses an env file as python-dotenv and Docker Compose do. Where they differ, the line is refused or gets a warning, because a wrong
 * token shows only hours later, as a refused login. Messages never quote the file.
 */
import { CodedError, LIMITS } from '../base/index.ts'

const NAME = /^[ \t]*(?:export[ \t]+)?([A-Za-z_]\w*)[ \t]*=/
const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', '"': '"', '\\': '\\', $: '$' }
/** `${NAME}` and `${NAME:-default}`, or else the start of a form that only Compose or a shell expands. */
const REFERENCE = /\$\{([A-Za-z_]\w*)(?::-([^}$\\\n]*))?\}|\$+[{(A-Za-z_]/g
const ESCAPE_OR_REFERENCE = new RegExp(`\\\\.|${REFERENCE.source}`, 'gs')
const QUOTED = { "'": /^'([^']*)'/, '"': /^"((?:[^"\\]|\\.)*)"/s } as const
/** `\'` is an apostrophe only if text follows, so that `'C:\data\'` ends at its quote. */
const HAS_ESCAPED_APOSTROPHE = /^'[^']*\\'[^\S\n]*[^\s#]/
const SINGLE_QUOTED_WITH_ESCAPES = /^'((?:[^'\\]|\\.)*)'/s

interface EnvFileContext {
  /** The variables that a reference can use, beside those of earlier lines. */
  readonly shell: Readonly<Record<string, string | undefined>>
  readonly warn: (text: string) => void
}

interface LineContext extends EnvFileContext {
  readonly values: ReadonlyMap<string, string>
  readonly refuse: (flaw: string) => never
}

/** If a variable is set twice, the last value wins. @param path names the file in errors. @throws CodedError `secret.env_file_invalid` */
export function parseEnvFile(
  path: string,
  text: string,
  { shell, warn }: EnvFileContext,
): ReadonlyMap<string, string> {
  const values = new Map<string, string>()
  // Strip byte order marks at the start of any line, because files joined with `cat` can have one per part.
  let rest = text.replace(/\r+\n?/g, '\n').replace(/^\uFEFF/gm, '')
  for (let line = 1; rest !== '';) {
    const refuse = (flaw: string): never => {
      throw new CodedError('secret.env_file_invalid', { path, line, flaw })
    }
    let length = firstLine(rest).length
    if (!/^\s*(#|$)/.test(firstLine(rest))) {
      const [head = '', name = ''] = NAME.exec(rest) ?? refuse(flawOfHead(firstLine(rest)))
      const read = valueAt(rest.slice(head.length), {
        shell,
        values,
        refuse,
        warn: (flaw) => warn(`line ${line} of ${path} ${flaw}`),
      })
      const isTwo =
        /^\s*export\s/.test(head) && /^[^\s"']*\s+[A-Za-z_]\w*=/.test(firstLine(rest).slice(head.length))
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
function valueAt(text: string, context: LineContext): { value: string; length: number } {
  const { refuse, warn } = context
  const line = firstLine(text)
  const start = line.length - line.trimStart().length
  const quote = line[start] ?? ''
  if (/[`‘’‚“”„]/.test(quote)) refuse('has a value in quotes other than \' and "')
  if (quote !== '"' && quote !== "'") {
    const value = line.replace(/\s#.*/s, '').trim()
    return { value: expand(value, REFERENCE, context), length: line.length }
  }
  const syntax = HAS_ESCAPED_APOSTROPHE.test(text.slice(start)) ? SINGLE_QUOTED_WITH_ESCAPES : QUOTED[quote]
  const [whole = '', inner = ''] = syntax.exec(text.slice(start)) ?? refuse('has no closing quote')
  const after = firstLine(text.slice(start + whole.length))
  if (!/^\s*(#|$)/.test(after)) refuse('has a quote that is not closed, or text after the closing quote')
  const length = start + whole.length + after.length
  if (quote === '"') {
    checkWindowsPath(inner, context)
    return { value: expand(inner, ESCAPE_OR_REFERENCE, context), length }
  }
  if (/\$\{.*\}|\\\\|\\$/s.test(inner))
    warn('keeps the text in single quotes as it is, like Compose; python-dotenv would change it')
  return { value: inner.replaceAll("\\'", "'"), length }
}

/** In double quotes, `C:\temp\new` has a tab and a newline. */
function checkWindowsPath(quoted: string, { refuse, warn }: LineContext): void {
  const text = quoted.replaceAll('\\\\', '/')
  if (!/\\[nrt]/.test(text)) return
  const flaw =
    'in which double quotes turn `\\t`, `\\n` or `\\r` into a tab or a line break; put a path in single quotes'
  if (/^[A-Za-z]:\\/.test(text)) refuse(`has a Windows path, ${flaw}`)
  if (/^\.\.?\\|\\[rt][A-Za-z]|\\[^nrt\W]/.test(text)) warn(`may have a Windows path, ${flaw}`)
}

/** Replaces references and escapes in one pass, so that an inserted value is not expanded again. */
function expand(text: string, syntax: RegExp, context: LineContext): string {
  const { refuse, warn } = context
  if (text.includes('$$')) warn('keeps `$$`, which Compose reads as `$`; put the value in single quotes')
  let insertedChars = 0
  return text.replace(syntax, (match, name: string | undefined, fallback: string | undefined) => {
    if (match.startsWith('\\')) {
      if (/[$'abfv]/.test(match))
        warn(
          'has a backslash that python-dotenv or Compose reads differently; put the value in single quotes',
        )
      return ESCAPES[match.slice(1)] ?? match
    }
    if (name === undefined)
      return refuse(
        `has a \`$\` that not all programs expand; write \${NAME} or \${NAME:-default} for a variable, and use single quotes for a dollar sign`,
      )
    const value = resolveReference(name, fallback, context)
    insertedChars += value.length
    return insertedChars > LIMITS.secretsBytesMax
      ? refuse(`expands to more than ${LIMITS.secretsBytesMax} bytes`)
      : value
  })
}

function resolveReference(
  name: string,
  fallback: string | undefined,
  { values, shell, refuse, warn }: LineContext,
): string {
  const exported = Object.hasOwn(shell, name) ? shell[name] : undefined
  const value = values.get(name) ?? exported
  if (exported !== undefined && value !== exported)
    refuse(
      'uses a variable that has one value in the file and another in this shell; rename it, or `unset` it',
    )
  if (value === '' && fallback)
    refuse('has a default for an empty variable, which Compose uses and python-dotenv does not')
  if ((value ?? fallback) === undefined)
    warn('uses a variable that neither an earlier line nor this shell sets, so it is empty')
  return value ?? fallback ?? ''
}
