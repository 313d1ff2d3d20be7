import { CodedError, LIMITS } from '../../base/index.ts'
import type { FunctionContext, FunctionHandler } from './handler.ts'
import type { CallResult } from './host-protocol.ts'
import { stringifyJsonOrThrow } from './json-text.ts'

/** Calls the handler and turns its value or error into a result. Never rejects. */
export async function invokeFunctionHandler(
  handler: FunctionHandler,
  { name, inputJson }: { readonly name: string; readonly inputJson: string },
  context: FunctionContext,
): Promise<Omit<CallResult, 'isSpent'>> {
  try {
    // The input is not validated: the submitter is trusted to send the right type.
    const value = await handler(JSON.parse(inputJson) as never, context)
    return { valueJson: valueText(value, name) }
  } catch (thrown) {
    const reason = thrown instanceof Error ? `${thrown.name}: ${thrown.message}` : String(thrown)
    const isOurs = thrown instanceof CodedError && thrown.code === 'function.value_too_large'
    const error = isOurs ? thrown : new CodedError('function.failed', { function: name, reason: cut(reason) })
    const stack = thrown instanceof Error ? (thrown.stack ?? '') : ''
    return { error: error.toShape(), stack: cut(stack) }
  }
}

/** Truncates a handler's error text. The limit is in bytes, and one UTF-16 unit takes up to three. */
function cut(text: string): string {
  return text.slice(0, LIMITS.errorTextBytesMax / 4)
}

function valueText(value: unknown, name: string): string {
  const text = stringifyJsonOrThrow(value, `result of function ${name}`)
  const got = Buffer.byteLength(text)
  const max = LIMITS.envelopeBytesMax
  if (got > max) throw new CodedError('function.value_too_large', { function: name, got, max })
  return text
}
