/**
 * Reads where and how to export from the settings and the standard variables of OpenTelemetry. Those variables are often set for other programs too,
 * so a value that cannot be used gives a warning and never stops the node. Warnings do not show addresses or headers, which can hold secrets.
 */

import { homedir } from 'node:os'
import { resolve } from 'node:path'
import { CodedError, describeFileError, LIMITS } from '../../../base/index.ts'
import { formatValueForError, onOffKind, Refused } from '../../../base/values/index.ts'
import { readTextFile, splitLines } from '../../../node/text-files/index.ts'
import type { OtelConfig } from '../spec.ts'
import type { OtlpEndpoint } from './otlp-post.ts'

type Pairs = Readonly<Record<string, string>>
type Environment = Readonly<Record<string, string | undefined>>

export interface Sampler {
  /** Whether to follow the sampling decision in the caller's `traceparent` (the `parentbased_*` samplers). */
  readonly followsCaller: boolean
  /** The fraction of tasks that are traced when the caller does not decide. */
  readonly ratio: number
}

interface OtelOptions {
  readonly traces: OtlpEndpoint | undefined
  readonly logs: OtlpEndpoint | undefined
  readonly resource: Pairs
  readonly sampler: Sampler
  readonly warnings: readonly string[]
}

const SAMPLERS = ['parentbased_', ''].flatMap((prefix) =>
  ['always_on', 'always_off', 'traceidratio'].map((name) => prefix + name),
)

/** @throws CodedError `config.invalid` for the file of `otel.headersFile`. */
export function resolveOtelOptions(config: OtelConfig, dataDir: string, env: Environment): OtelOptions {
  const variables = new Variables(env)
  const ownHeaders = config.headersFile === undefined ? {} : readHeaders(dataDir, config.headersFile)
  const destination = (signal: 'TRACES' | 'LOGS') => destinationOf(signal, config, ownHeaders, variables)
  const sampler = variables.choice('OTEL_TRACES_SAMPLER', SAMPLERS) ?? 'parentbased_always_on'
  const ratio = sampler.endsWith('ratio') ? variables.number('OTEL_TRACES_SAMPLER_ARG', 1) : undefined
  const service = variables.text('OTEL_SERVICE_NAME')
  return {
    traces: destination('TRACES'),
    logs: config.audit ? destination('LOGS') : undefined,
    resource: { ...variables.pairs('OTEL_RESOURCE_ATTRIBUTES'), ...(service && { 'service.name': service }) },
    sampler: {
      followsCaller: sampler.startsWith('parent'),
      ratio: sampler.endsWith('off') ? 0 : (ratio ?? 1),
    },
    warnings: [...variables.warnings],
  }
}

function destinationOf(
  signal: 'TRACES' | 'LOGS',
  { endpoint }: OtelConfig,
  ownHeaders: Pairs,
  variables: Variables,
): OtlpEndpoint | undefined {
  if (variables.isOn('OTEL_SDK_DISABLED')) return undefined
  if (!/\botlp\b/i.test(variables.text(`OTEL_${signal}_EXPORTER`) ?? 'otlp')) return undefined
  const name = (option: string): string => {
    const perSignal = `OTEL_EXPORTER_OTLP_${signal}_${option}`
    return variables.text(perSignal) === undefined ? `OTEL_EXPORTER_OTLP_${option}` : perSignal
  }
  const url = endpoint === undefined ? variables.url(name('ENDPOINT')) : new URL(endpoint)
  if (url === undefined) return undefined
  if (endpoint === undefined && variables.text(name('PROTOCOL'))?.toLowerCase() === 'grpc') {
    variables.warnings.add(
      `the node sends nothing to the collector, because ${name('PROTOCOL')} is grpc; set otel.endpoint to its address for HTTP, usually on port 4318`,
    )
    return undefined
  }
  // Append `/v1/traces` or `/v1/logs`, replacing such a suffix if present. A per-signal variable is already a complete URL.
  if (endpoint !== undefined || !name('ENDPOINT').includes(signal))
    url.pathname = `${url.pathname.replace(/(\/v1\/(traces|logs))?\/*$/, '')}/v1/${signal.toLowerCase()}`
  return {
    url,
    headers: { ...variables.pairs(name('HEADERS'), checkHeader), ...ownHeaders },
    // The OpenTelemetry standard allows 0 to mean the maximum timeout.
    timeoutMs: (variables.number(name('TIMEOUT'), LIMITS.otlpWaitMsMax) ?? 10_000) || LIMITS.otlpWaitMsMax,
    isCompressed: variables.choice(name('COMPRESSION'), ['none', 'gzip']) === 'gzip',
    tls: {
      ca: variables.file(name('CERTIFICATE')),
      cert: variables.file(name('CLIENT_CERTIFICATE')),
      key: variables.file(name('CLIENT_KEY')),
    },
  }
}

/** Each method returns `undefined` for a variable that is not set or cannot be used. */
class Variables {
  readonly warnings = new Set<string>()
  private readonly env: Environment

  constructor(env: Environment) {
    this.env = env
  }

  text(name: string): string | undefined {
    // Strips quotes, which Docker's env files keep as part of the value.
    return this.env[name]?.trim().replace(/^(["'])(.*)\1$/, '$2') || undefined
  }

  isOn(name: string): boolean | undefined {
    const text = this.text(name)
    const value = text === undefined ? undefined : onOffKind.read(text)
    if (!(value instanceof Refused)) return value
    return this.ignore(name, `${onOffKind.accepts}, but got ${formatValueForError(text)}`)
  }

  choice(name: string, choices: readonly string[]): string | undefined {
    const text = this.text(name)?.toLowerCase()
    if (text === undefined || choices.includes(text)) return text
    return this.ignore(name, `one of ${choices.join(', ')}, but got ${formatValueForError(text)}`)
  }

  number(name: string, max: number): number | undefined {
    const text = this.text(name)
    if (text === undefined) return undefined
    if (Number(text) >= 0 && Number(text) <= max) return Number(text)
    return this.ignore(name, `a number from 0 to ${max}, but got ${formatValueForError(text)}`)
  }

  url(name: string): URL | undefined {
    const text = this.text(name)
    if (text === undefined) return undefined
    const url = /^https?:\/\//i.test(text) ? URL.parse(text) : null
    return url ?? this.ignore(name, 'an http or https URL, such as http://localhost:4318')
  }

  /** Parses a comma-separated list of `name=value` pairs. @param check throws for an invalid pair. */
  pairs(name: string, check?: (key: string, value: string) => void): Pairs | undefined {
    const items = (this.text(name) ?? '').split(',').filter((item) => item.trim() !== '')
    try {
      const pairs = items.map((item) => {
        const [key, value] = split(item, /=/)
        check?.(key, decodeURIComponent(value))
        return [key, decodeURIComponent(value)]
      })
      return Object.fromEntries(pairs)
    } catch {
      return this.ignore(
        name,
        'name=value, separated by commas, with %2C for a comma and %25 for a percent sign',
      )
    }
  }

  file(name: string): string | undefined {
    const path = this.text(name)
    try {
      return path && readTextFile(path, LIMITS.writtenFileBytesMax)
    } catch (cause) {
      return this.ignore(name, `the path of a PEM file (${describeFileError(cause)})`)
    }
  }

  private ignore(name: string, expected: string): undefined {
    this.warnings.add(
      `the variable ${name} is ignored: expected ${expected}; correct it and restart the node`,
    )
    return undefined
  }
}

function split(item: string, separator: RegExp): readonly [string, string] {
  const at = item.search(separator)
  if (at < 1) throw new SyntaxError('the name is missing')
  return [item.slice(0, at).trim(), item.slice(at + 1).trim()]
}

function checkHeader(name: string, value: string): void {
  const { validateHeaderName, validateHeaderValue } = process.getBuiltinModule('node:http')
  validateHeaderName(name)
  validateHeaderValue(name, value)
}

function readHeaders(dataDir: string, given: string): Pairs {
  const path = resolve(dataDir, given.replace(/^~(?=\/)/, homedir()))
  const accepts = 'the path of a file with lines such as "Authorization: Bearer TOKEN"'
  const refuse = (source: string) =>
    new CodedError('config.invalid', { key: 'otel.headersFile', got: path, source, accepts })
  let text: string
  try {
    text = readTextFile(path, LIMITS.writtenFileBytesMax)
  } catch (cause) {
    throw cause instanceof CodedError ? cause : refuse(describeFileError(cause))
  }
  const headers = splitLines(text).flatMap((line, index) => {
    if (/^\s*(#|$)/.test(line)) return []
    try {
      const header = split(line, /:/)
      checkHeader(...header)
      return [header]
    } catch {
      throw refuse(`line ${index + 1} is no header`)
    }
  })
  return Object.fromEntries(headers)
}
