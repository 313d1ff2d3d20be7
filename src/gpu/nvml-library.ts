/**
 * NVML, the library of NVIDIA's driver, called by function name. The constants come from NVIDIA's public header
 * `nvml.h`. A device handle is a pointer that only the library reads, so it is passed on as a `bigint`. The library
 * writes its results into buffers of this process.
 *
 * Older drivers lack some functions. Calling a missing function returns `functionNotFound`, as the library itself does
 * for functions that it does not support, so callers need not distinguish the two.
 */

import koffi, { type LibraryHandle } from 'koffi'
import { tryOrUndefined } from '../base/index.ts'
import { NVML_ERROR } from './nvml-codes.ts'

/** The version suffixes to try for each NVML function, newest first. All versions take the same arguments. Unlisted functions have no suffix. */
const GENERATIONS: Readonly<Record<string, readonly string[]>> = {
  nvmlInit: ['_v2', ''],
  nvmlSystemGetCudaDriverVersion: ['_v2', ''],
  nvmlDeviceGetCount: ['_v2', ''],
  nvmlDeviceGetHandleByIndex: ['_v2', ''],
  nvmlDeviceGetPciInfo: ['_v3'],
  nvmlDeviceGetNvLinkRemotePciInfo: ['_v2'],
  nvmlDeviceGetComputeRunningProcesses: ['_v3', '_v2', ''],
  nvmlDeviceGetGraphicsRunningProcesses: ['_v3', '_v2', ''],
  nvmlDeviceGetMPSComputeRunningProcesses: ['_v3', '_v2', ''],
  nvmlEventSetWait: ['_v2', ''],
}

/** Name of a function without `_v2` or `_v3`. */
export type NvmlFunction = `nvml${string}`
type Argument = bigint | number | Uint8Array | Int32Array | Uint32Array | BigUint64Array

interface Bound {
  readonly call: (...args: readonly Argument[]) => number
  readonly generation: string
}

export class NvmlLibrary {
  private readonly library: LibraryHandle
  private readonly functions = new Map<NvmlFunction, Bound | undefined>()
  private readonly errorString: ((code: number) => string | null) | undefined

  constructor(library: LibraryHandle) {
    this.library = library
    this.errorString = bind(library, 'nvmlErrorString', 'str', ['int'])
  }

  /** Calls an NVML function. The first call fixes the argument types, so later calls must use the same types. @returns `nvmlReturn_t` */
  call(name: NvmlFunction, ...args: readonly Argument[]): number {
    if (!this.functions.has(name)) this.functions.set(name, this.find(name, args.map(typeOf)))
    return this.functions.get(name)?.call(...args) ?? NVML_ERROR.functionNotFound
  }

  /** The version suffix (`_v3`, `_v2` or none) that `name` resolved to, or `undefined` if the driver lacks it. Valid only after the first call. */
  generationOf(name: NvmlFunction): string | undefined {
    return this.functions.get(name)?.generation
  }

  /** The library's own text for a return code, on one line. That of the toolkit's stub is a framed paragraph. */
  sentence(code: number): string {
    return (
      this.errorString?.(code)
        ?.replace(/[\s!]+/g, ' ')
        .trim() ?? 'error'
    )
  }

  private find(name: NvmlFunction, args: readonly string[]): Bound | undefined {
    for (const generation of GENERATIONS[name] ?? ['']) {
      const call = bind<Bound['call']>(this.library, `${name}${generation}`, 'int', args)
      if (call !== undefined) return { call, generation }
    }
    return undefined
  }
}

function typeOf(argument: Argument): string {
  if (typeof argument === 'bigint') return 'uintptr_t'
  return typeof argument === 'number' ? 'uint' : 'void *'
}

/** Loads NVML. @returns the error message if the library cannot be loaded, which is normal on most machines. */
export function openNvml(path: string): NvmlLibrary | string {
  try {
    return new NvmlLibrary(koffi.load(path))
  } catch (thrown) {
    return thrown instanceof Error ? thrown.message : String(thrown)
  }
}

function bind<Call>(
  library: LibraryHandle,
  name: string,
  result: string,
  args: readonly string[],
): Call | undefined {
  return tryOrUndefined(() => library.func(name, result, [...args]) as Call)
}
