/**
 * Operating errors, which a user, a program or a peer can receive. Each has a code for programs, a sentence with `{placeholders}`, an HTTP status, an
 * exit code of the CLI, and a hint that tells what to do. Callers fill in only field names and public ids, so that no error contains a secret.
 */

import type { ErrorEntry } from './error-entry.ts'
import { ERRORS, type ErrorCode } from './error-registry.ts'
import { toUserPath } from './outside-paths.ts'

export type { ErrorCode } from './error-registry.ts'

export type ErrorDetails = Readonly<Record<string, string | number | boolean>>

/** A serialized error, as sent over HTTP, the control socket or the peer protocol. */
export interface SerializedError {
  readonly code: ErrorCode
  readonly message: string
  readonly hint: string
}

export class CodedError extends Error {
  override readonly name = 'CodedError'
  readonly code: ErrorCode
  readonly details: ErrorDetails

  constructor(code: ErrorCode, details: ErrorDetails = {}, options?: { cause?: unknown }) {
    super(fill(ERRORS[code].sentence, details), options)
    this.code = code
    this.details = details
  }

  get httpStatus(): number {
    return ERRORS[this.code].httpStatus
  }

  get exitCode(): number {
    return ERRORS[this.code].exitCode
  }

  /** Tells the user how to fix the error. If `details.meant` is set, the hint starts with a "did you mean" suggestion. */
  get hint(): string {
    const { meant } = this.details
    const hint = fill(ERRORS[this.code].hint, this.details)
    return meant === undefined ? hint : `did you mean ${meant}? ${hint}`
  }

  toShape(): SerializedError {
    return { code: this.code, message: this.message, hint: this.hint }
  }

  /** Restores an error from another process. An unknown code becomes `peer.failed`. */
  static fromShape(
    shape: { code: string; message: string; hint?: string },
    details: ErrorDetails = {},
  ): CodedError {
    if (!isErrorCode(shape.code))
      return new CodedError('peer.failed', { ...details, code: shape.code, reason: shape.message })
    return new ReceivedError(shape.code, shape.message, shape.hint, details)
  }
}

/** An error received from another process. It keeps the sender's message and hint instead of using the local templates. */
class ReceivedError extends CodedError {
  private readonly receivedHint: string | undefined

  constructor(code: ErrorCode, message: string, hint: string | undefined, details: ErrorDetails) {
    super(code, details)
    this.message = message
    this.receivedHint = hint
  }

  override get hint(): string {
    return this.receivedHint ?? super.hint
  }
}

export function isErrorCode(code: string): code is ErrorCode {
  return Object.hasOwn(ERRORS, code)
}

export const isErrorWithCode = (thrown: unknown, ...codes: readonly ErrorCode[]): thrown is CodedError =>
  thrown instanceof CodedError && codes.includes(thrown.code)

/** Whether a connection could not be opened, or has broken. A timeout does not count: the peer may only be busy. */
export const isConnectionError = ({ code }: { readonly code: string }): boolean => code.startsWith('net.')

/** Whether the detail of a waiting task is the text of `net.no_path`. Its reason also covers a connection that is only being reopened. */
export const namesMissingPath = (detail = ''): boolean => detail.includes(' has no network path to ')

/** Whether the detail of a waiting task says why a machine is cut off: it is the text of `net.no_path` or of `net.other_protocol`. */
export const namesCutOffNode = (detail = ''): boolean =>
  namesMissingPath(detail) || detail.includes(', which cannot talk to populi ')

/** Whether a peer gave no answer, because the connection failed or the request timed out. It may still have executed the request. */
export const isNetworkError = (error: { readonly code: string }): boolean =>
  isConnectionError(error) || error.code === 'operation.timeout'

/** All entries of the registry, for the documentation and for tests. */
export function listRegisteredErrors(): readonly (readonly [ErrorCode, ErrorEntry])[] {
  return Object.entries(ERRORS) as [ErrorCode, ErrorEntry][]
}

/** Turns any thrown value into a `CodedError`. Unexpected ones become `internal`, with the original as their cause. */
export function toCodedError(thrown: unknown): CodedError {
  if (thrown instanceof CodedError) return thrown
  const reason = thrown instanceof Error ? thrown.message : String(thrown)
  return new CodedError('internal', { reason }, { cause: thrown })
}

function fill(template: string, details: ErrorDetails): string {
  return template.replace(/\{(\w+)\}/g, (_, key: string) => toUserPath(String(details[key] ?? `(${key}?)`)))
}

export const invalidInput = (field: string, got: string | number, accepts: string): CodedError =>
  new CodedError('input.invalid', { field, got, accepts })

export const limitExceeded = (what: string, got: string | number, max: string | number): CodedError =>
  new CodedError('limit.exceeded', { what, got, max })

/** @throws CodedError `limit.exceeded` */
export function checkLimit(what: string, got: number, max: number, unit?: 'bytes'): void {
  const show = (value: number): string | number => (unit ? `${value} ${unit}` : value)
  if (got > max) throw limitExceeded(what, show(got), show(max))
}
