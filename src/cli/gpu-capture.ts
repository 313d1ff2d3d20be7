import type { GpuCapture } from '../gpu/index.ts'
import type { Cli } from './command.ts'

/** The GPUs of this machine without personal data, read with the settings of its node. No node has to exist. @throws CodedError `config.…` */
export async function gpuCaptureOf({ dataDir, io, features }: Cli): Promise<GpuCapture> {
  const [{ loadConfig }, { captureGpus }] = await Promise.all([
    import('../node/config/index.ts'),
    import('../gpu/index.ts'),
  ])
  return captureGpus(loadConfig({ dataDir, env: io.env, flags: {}, features }))
}
