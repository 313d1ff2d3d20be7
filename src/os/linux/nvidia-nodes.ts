/** The device nodes of NVIDIA's driver. */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { entriesOf, textOf } from './kernel-files.ts'

/** Every CUDA program opens these. WSL has only the last one, for all GPUs. */
const SHARED = ['nvidiactl', 'nvidia-uvm', 'nvidia-uvm-tools', 'dxg']

interface NvidiaNodes {
  readonly paths: readonly string[]
  /** False when the nodes of all GPUs are among them. */
  readonly isExact: boolean
}

/** The nodes that a program needs for these GPUs. The driver's files name no MIG instance, so that gets all nodes. */
export function nvidiaNodes(uuids: readonly string[], root = '/'): NvidiaNodes {
  if (uuids.length === 0) return { paths: [], isExact: true }
  const folder = join(root, 'proc/driver/nvidia/gpus')
  const minors = new Map(
    entriesOf(folder).map((address) => {
      const text = textOf(join(folder, address, 'information')) ?? ''
      return [/^GPU UUID:\s*(\S+)/m.exec(text)?.[1], /^Device Minor:\s*(\d+)/m.exec(text)?.[1]]
    }),
  )
  const isExact = uuids.every((uuid) => minors.get(uuid) !== undefined)
  const own = isExact
    ? uuids.map((uuid) => `nvidia${minors.get(uuid)}`)
    : entriesOf(join(root, 'dev')).filter((name) => /^nvidia(\d+|-caps)$/.test(name))
  const paths = [...SHARED, ...own].map((name) => join(root, 'dev', name))
  return { paths: paths.filter((path) => existsSync(path)), isExact }
}
