/**
 * Changes one setting in the text of `populi.toml` and preserves the rest. The parser reports no positions, so each candidate edit is
 * parsed, and the first that changes only this setting wins. That rules out false matches in comments and multi-line strings.
 */
import { isDeepStrictEqual } from 'node:util'
import { TomlError } from 'smol-toml'
import { parseTomlToDottedKeys } from './toml-file.ts'

export type TomlValue = string | number | boolean | readonly string[]

/** @param key the dotted key, such as `remote.lend`. @returns the edited text, or `undefined` if no edit is safe. */
export function setTomlValue(text: string, key: string, value: TomlValue): string | undefined {
  const now = parseTomlToDottedKeys(text)
  if (isDeepStrictEqual(now.get(key), value)) return text
  const wanted = new Map(now).set(key, value)
  for (const candidate of candidates(text, key, JSON.stringify(value)))
    if (isDeepStrictEqual(valuesOrNone(candidate), wanted)) return candidate
  return undefined
}

const VALUE = String.raw`\[[^\]]*\]|"(?:[^"\\\r\n]|\\.)*"|'[^'\r\n]*'|[^\s,#}\]]+`

function* candidates(text: string, key: string, value: string): Generator<string> {
  const [table = '', name = ''] = key.split('.')
  const eol = /\r?\n/.exec(text)?.[0] ?? '\n'
  for (const { index, 0: found, 1: before = '' } of text.matchAll(
    new RegExp(String.raw`(\b${name}["']?[ \t]*=[ \t]*)(?:${VALUE})`, 'g'),
  ))
    yield text.slice(0, index) + before + value + text.slice(index + found.length)
  for (const { index, 0: header } of text.matchAll(
    new RegExp(String.raw`^[ \t]*\[[ \t]*["']?${table}["']?[ \t]*\].*$`, 'gm'),
  )) {
    const end = index + header.length
    yield `${text.slice(0, end)}${eol}${name} = ${value}${text.slice(end)}`
  }
  const line = `${key} = ${value}${eol}`
  yield text + (text === '' || text.endsWith('\n') ? '' : eol) + line
  yield line + text
  for (const { index, 0: opening } of text.matchAll(
    new RegExp(String.raw`\b${table}["']?[ \t]*=[ \t]*\{`, 'g'),
  )) {
    const end = index + opening.length
    for (const comma of ['', ',']) yield `${text.slice(0, end)} ${name} = ${value}${comma}${text.slice(end)}`
  }
}

function valuesOrNone(text: string): ReadonlyMap<string, unknown> | undefined {
  try {
    return parseTomlToDottedKeys(text)
  } catch (thrown) {
    if (thrown instanceof TomlError) return undefined
    throw thrown
  }
}
