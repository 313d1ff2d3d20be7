/** Recognises and wraps the errors of the file system and of LevelDB. */

import { CodedError } from '../base/index.ts'

export const hasErrorCode = (thrown: unknown, code: string): boolean =>
  thrown instanceof Error && 'code' in thrown && thrown.code === code

export const readErrorMessage = (thrown: unknown): string =>
  thrown instanceof Error ? thrown.message : String(thrown)

export const writeFailedError = (path: string, cause: unknown): CodedError =>
  new CodedError('store.write_failed', { path, reason: readErrorMessage(cause) }, { cause })
