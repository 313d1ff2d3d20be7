/** The device nodes of NVIDIA's driver. */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { listKernelFolder, readKernelFile } from './kernel-files.ts'

/** Every CUDA program opens these devices. WSL has only `dxg`, which serves all GPUs. */
const SHARED = ['nvidiactl', 'nvidia-uvm', 'nvidia-uvm-tools', 'dxg']

interface NvidiaNodes {
  readonly paths: readonly string[]
  /** False when `paths` falls back to the device nodes of all GPUs. */
  readonly isExact: boolean
}

/** The device nodes needed for these GPUs. The driver's files do not list MIG instances, so a MIG instance gets all device nodes. */
export function findNvidiaDeviceNodes(uuids: readonly string[], root = '/'): NvidiaNodes {
  if (uuids.length === 0) return { paths: [], isExact: true }
  const folder = join(root, 'proc/driver/nvidia/gpus')
  const minors = new Map(
    listKernelFolder(folder).map((address) => {
      const text = readKernelFile(join(folder, address, 'information'))
      return [/^GPU UUID:\s*(\S+)/m.exec(text)?.[1], /^Device Minor:\s*(\d+)/m.exec(text)?.[1]]
    }),
  )
  const isExact = uuids.every((uuid) => minors.get(uuid) !== undefined)
  const own = isExact
    ? uuids.map((uuid) => `nvidia${minors.get(uuid)}`)
    : listKernelFolder(join(root, 'dev')).filter((name) => /^nvidia(\d+|-caps)$/.test(name))
  const paths = [...SHARED, ...own].map((name) => join(root, 'dev', name))
  return { paths: paths.filter((path) => existsSync(path)), isExact }
}

/** The device nodes of all cards but these. Empty if it is not known which nodes are theirs. */
export function findOtherNvidiaCards(uuids: readonly string[], root = '/'): readonly string[] {
  const { paths } = findNvidiaDeviceNodes(uuids, root)
  return listKernelFolder(join(root, 'dev'))
    .filter((name) => /^nvidia\d+$/.test(name))
    .map((name) => join(root, 'dev', name))
    .filter((path) => !paths.includes(path))
}
