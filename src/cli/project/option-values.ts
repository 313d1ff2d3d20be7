/** Parses TOML values with the parsers of the CLI options, so that the file and the command line accept the same values. */
import type { Option } from 'commander'
import { type CodedError, toCodedError } from '../../base/index.ts'
import { formatValueForError, onOffKind, parseValueOrThrow } from '../../base/values/index.ts'

export class TomlOptionParser {
  private readonly invalid: (key: string, got: string, accepts: string) => CodedError
  private readonly placed: (key: string, text: string) => string

  /** @param placed transforms a value before its option parses it. */
  constructor(invalid: TomlOptionParser['invalid'], placed: TomlOptionParser['placed'] = (_, text) => text) {
    this.invalid = invalid
    this.placed = placed
  }

  value(option: Option, key: string, given: unknown): unknown {
    if (key === 'env') return this.variables(option, given)
    if (!option.required) {
      const isOn = this.accepted(key, () => parseValueOrThrow(onOffKind, key, given))
      return option.negate ? !isOn : isOn
    }
    const texts = 'isList' in option && option.isList ? this.texts(key, given) : [this.text(key, given)]
    const value = this.parsed(
      option,
      key,
      texts.map((one) => this.placed(key, one)),
    )
    // Check for unquoted decimals only after parsing, because the option's own parser may give a more helpful error.
    this.checkPoint(key, given)
    return value
  }

  private variables(option: Option, given: unknown): unknown {
    if (typeof given !== 'object' || given === null || Array.isArray(given) || given instanceof Date)
      throw this.invalid('env', '…', 'a table such as env = { STEPS = "500" }')
    const pairs = Object.entries(given).map(([name, value]) => {
      if (!/^[^=\0]+$/.test(name)) throw this.invalid('env', name, 'names without "="')
      this.checkPoint(`env.${name}`, value)
      return `${name}=${this.text(`env.${name}`, value, true)}`
    })
    return this.parsed(option, 'env', pairs)
  }

  /** Runs the option's parser on each text in turn, as commander does for a repeated option. */
  private parsed(option: Option, key: string, texts: readonly string[]): unknown {
    const { parseArg } = option
    if (parseArg === undefined) return texts[0]
    return this.accepted(key, () =>
      texts.reduce<unknown>((before, text) => parseArg.call(option, text, before), undefined),
    )
  }

  /** Calls `read` and rewrites its `input.invalid` errors so that they name the file. */
  accepted<Value>(key: string, read: () => Value): Value {
    try {
      return read()
    } catch (thrown) {
      const { code, details } = toCodedError(thrown)
      if (code !== 'input.invalid') throw thrown
      throw this.invalid(key, String(details['got']), String(details['accepts']))
    }
  }

  texts(key: string, given: unknown): readonly string[] {
    return Array.isArray(given) ? given.map((one) => this.text(key, one)) : [this.text(key, given)]
  }

  /** @param isSecret the value may be a secret, so the error does not repeat it. */
  private text(key: string, given: unknown, isSecret = false): string {
    const got = isSecret ? '…' : formatValueForError(given)
    if (['string', 'boolean', 'number'].includes(typeof given)) return String(given)
    throw this.invalid(key, got, 'one text in quotes')
  }

  /** Rejects unquoted decimals, because TOML silently reads a version such as 3.10 as 3.1. */
  checkPoint(key: string, given: unknown): void {
    if (typeof given === 'number' && !Number.isSafeInteger(given))
      throw this.invalid(
        key,
        '…',
        'quotes around a number with a decimal point, because TOML reads 3.10 as 3.1',
      )
  }
}
