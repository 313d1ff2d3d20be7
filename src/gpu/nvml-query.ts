/** Helpers for a single NVML query. Each returns a `Fact`: the value, or the reason why it is missing. */
import { LIMITS } from '../base/index.ts'
import type { Absence, Fact } from './fact.ts'
import { NVML_ERROR, NVML_SUCCESS } from './nvml-codes.ts'
import type { NvmlFunction, NvmlLibrary } from './nvml-library.ts'

export type DeviceHandle = bigint

type Argument = Parameters<NvmlLibrary['call']>[1]

/** `NVML_DEVICE_UUID_V2_BUFFER_SIZE` and `NVML_DEVICE_NAME_V2_BUFFER_SIZE`, the longest texts. */
const TEXT_BYTES = 96

/** @param read reads the answer from the buffers among `args` after a successful call. */
export function ask<Value>(
  library: NvmlLibrary,
  name: NvmlFunction,
  args: readonly Argument[],
  read: () => Value,
): Fact<Value> {
  const code = library.call(name, ...args)
  return code === NVML_SUCCESS ? { value: read() } : absence(library, name, code)
}

/** Calls a function that writes a number to its last argument. */
export function askNumber(
  library: NvmlLibrary,
  name: NvmlFunction,
  ...args: readonly Argument[]
): Fact<number> {
  const value = new Uint32Array(1)
  return ask(library, name, [...args, value], () => value[0] ?? 0)
}

/** Calls a function whose last arguments are a buffer for text and its length. */
export function askText(
  library: NvmlLibrary,
  name: NvmlFunction,
  ...args: readonly Argument[]
): Fact<string> {
  const text = new Uint8Array(TEXT_BYTES)
  return ask(library, name, [...args, text, text.length], () => textOf(text))
}

/** Decodes the text up to the first NUL. */
export function textOf(bytes: Uint8Array): string {
  const end = bytes.indexOf(0)
  return new TextDecoder().decode(end < 0 ? bytes : bytes.subarray(0, end))
}

/** Combines two facts. If one is missing, returns the reason of the first missing one. */
export function both<One, Other, Value>(
  one: Fact<One>,
  other: () => Fact<Other>,
  join: (one: One, other: Other) => Value,
): Fact<Value> {
  if ('missing' in one) return one
  const second = other()
  return 'missing' in second ? second : { value: join(one.value, second.value) }
}

const LOST: readonly number[] = [NVML_ERROR.gpuIsLost, NVML_ERROR.notFound, NVML_ERROR.resetRequired]
const UNSUPPORTED: readonly number[] = [
  NVML_ERROR.notSupported,
  NVML_ERROR.noPermission,
  NVML_ERROR.functionNotFound,
]

export function absence(library: NvmlLibrary, name: NvmlFunction, code: number): Absence {
  const missing = LOST.includes(code) ? 'lost' : UNSUPPORTED.includes(code) ? 'unsupported' : 'failed'
  return { missing, reason: reasonOf(library, name, code) }
}

export function reasonOf(library: NvmlLibrary, name: NvmlFunction, code: number): string {
  return cut(`${name}: ${library.sentence(code)} (${code})`)
}

export const cut = (text: string): string => text.slice(0, LIMITS.gpuTextCharsMax)
