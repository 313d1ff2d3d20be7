/** Helpers for a single NVML query. Each returns a `Fact`: the value, or the reason why it is missing. */
import { LIMITS } from '../base/index.ts'
import type { Fact, MissingFact } from './fact.ts'
import { NVML_ERROR, NVML_SUCCESS } from './nvml-codes.ts'
import type { NvmlFunction, NvmlLibrary } from './nvml-library.ts'

export type DeviceHandle = bigint

type Argument = Parameters<NvmlLibrary['call']>[1]

/** The buffer size for NVML's longest strings: `NVML_DEVICE_UUID_V2_BUFFER_SIZE` and `NVML_DEVICE_NAME_V2_BUFFER_SIZE`. */
const TEXT_BYTES = 96

/** Calls an NVML function and wraps the result in a `Fact`. @param read extracts the value from the output buffers in `args` on success. */
export function queryNvml<Value>(
  library: NvmlLibrary,
  name: NvmlFunction,
  args: readonly Argument[],
  read: () => Value,
): Fact<Value> {
  const code = library.call(name, ...args)
  return code === NVML_SUCCESS ? { value: read() } : toMissingFact(library, name, code)
}

/** Calls a function that writes a number to its last argument. */
export function queryNvmlNumber(
  library: NvmlLibrary,
  name: NvmlFunction,
  ...args: readonly Argument[]
): Fact<number> {
  const value = new Uint32Array(1)
  return queryNvml(library, name, [...args, value], () => value[0] ?? 0)
}

/** Calls a function whose last arguments are a buffer for text and its length. */
export function queryNvmlText(
  library: NvmlLibrary,
  name: NvmlFunction,
  ...args: readonly Argument[]
): Fact<string> {
  const text = new Uint8Array(TEXT_BYTES)
  return queryNvml(library, name, [...args, text, text.length], () => decodeCString(text))
}

/** Decodes the text up to the first NUL. */
export function decodeCString(bytes: Uint8Array): string {
  const end = bytes.indexOf(0)
  return new TextDecoder().decode(end < 0 ? bytes : bytes.subarray(0, end))
}

/** Combines two facts. If one is missing, returns the reason of the first missing one. */
export function combineFacts<One, Other, Value>(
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

export function toMissingFact(library: NvmlLibrary, name: NvmlFunction, code: number): MissingFact {
  const missing = LOST.includes(code) ? 'lost' : UNSUPPORTED.includes(code) ? 'unsupported' : 'failed'
  return { missing, reason: formatNvmlError(library, name, code) }
}

export function formatNvmlError(library: NvmlLibrary, name: NvmlFunction, code: number): string {
  return truncateGpuText(`${name}: ${library.sentence(code)} (${code})`)
}

export const truncateGpuText = (text: string): string => text.slice(0, LIMITS.gpuTextCharsMax)
