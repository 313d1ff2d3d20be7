import { type DestinationStream, type LoggerOptions, type Logger as Pino, pino } from 'pino'
import type { LogFields, Logger } from '../base/index.ts'
import { LogOutput } from './log-output.ts'
import { redactedFields } from './redact.ts'

export type LogLevel = 'debug' | 'info' | 'warn' | 'error' | 'silent'

interface LoggerInit {
  /** The lowest level that is written. */
  readonly level: LogLevel
  /** Fields of every line, such as the node. `child` adds more. */
  readonly base: LogFields
  /** Where the lines go. The default is standard error, since standard output is for results. */
  readonly destination?: DestinationStream
}

/**
 * Creates a log of JSON lines with `time` (RFC 3339), `level`, the fields and `message`. Secrets are redacted by the
 * names of their fields.
 */
export function createLogger({ level, base, destination }: LoggerInit): Logger {
  const options: LoggerOptions = {
    level,
    base: redactedFields(base),
    messageKey: 'message',
    timestamp: pino.stdTimeFunctions.isoTime,
    formatters: { level: (label) => ({ level: label }), log: redactedFields },
  }
  return destination === undefined ? logToStandardError(options) : wrapPino(pino(options, destination))
}

/** Shared by all loggers, because several nodes may run in one process. */
let standardError: LogOutput | undefined

function logToStandardError(options: LoggerOptions): Logger {
  standardError ??= new LogOutput(2)
  const logger = wrapPino(pino(options, standardError))
  standardError.onLost = (lostLines) =>
    logger.warn({ lostLines }, 'log lines were lost: standard error was not read, or could not be written')
  return logger
}

const wrapPino = (inner: Pino): Logger => ({
  debug: (fields, message) => inner.debug(fields, message),
  info: (fields, message) => inner.info(fields, message),
  warn: (fields, message) => inner.warn(fields, message),
  error: (fields, message) => inner.error(fields, message),
  child: (fields) => wrapPino(inner.child(redactedFields(fields))),
})
