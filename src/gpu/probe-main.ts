/**
 * The probe: a process between the node and the driver. A call into a driver can hang forever. A thread that hangs
 * cannot be ended, but a process can be killed or at least abandoned. The probe answers one poll per request, in order.
 * It ends together with its node: the closed channel ends it while it is idle, and the kernel while it hangs.
 *
 * Usage: node probe-main.ts SOURCE, with a `ProbeSource` as JSON, and an IPC channel.
 */
import { flushCompileCache } from 'node:module'
import { z } from 'zod'
import { LIMITS, present, validateDecoded } from '../base/index.ts'
import type { DriverSample } from './driver-sample.ts'

const sourceSchema = z.union([
  z.strictObject({ library: z.string(), kernelFolder: z.string() }),
  z.strictObject({ amdRoot: z.string() }),
  z.strictObject({ nvmlLibrary: z.string(), cudaLibrary: z.string() }),
])
const argument: unknown = JSON.parse(present(process.argv[2], 'the source'))
const source = validateDecoded(sourceSchema, argument, 'the source')

/** Loads the GPU driver. If the FFI package koffi does not support this system, every sample reports the driver as `absent`. */
async function openDriver(): Promise<{ sample(isForProof: boolean): DriverSample }> {
  try {
    const { killSelfOnParentExit } = await import('./parent-death.ts')
    killSelfOnParentExit()
    if ('cudaLibrary' in source) {
      const { initialiseDriver } = await import('./cuda-driver.ts')
      return { sample: () => initialiseDriver(source) }
    }
    const driver =
      'amdRoot' in source
        ? new (await import('./amd-driver.ts')).AmdDriver(source.amdRoot)
        : new (await import('./nvml-driver.ts')).NvmlDriver(source)
    // The probe is ended by SIGKILL, so Node cannot write its compile cache on exit. It is flushed here for the next probe.
    flushCompileCache()
    return driver
  } catch (thrown) {
    const reason = `no FFI: ${String(thrown)}`.slice(0, LIMITS.gpuTextCharsMax)
    return { sample: () => ({ state: 'absent', reason }) }
  }
}

// Ignore these signals. A terminal or service manager sends them to all of the node's processes, but only the node should react.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => undefined)
process.on('disconnect', () => process.exit(0))
const driver = openDriver()
process.on('message', async (question) => void process.send?.((await driver).sample(question === 'proof')))
