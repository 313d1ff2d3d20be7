/** Chooses the engine for a task with NVIDIA GPUs. Podman needs a CDI file that it can parse, and Docker needs NVIDIA's hook. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { CodedError, LIMITS, tryOrUndefined } from '../../base/index.ts'
import type { ContainerEngine, EngineCliRunner } from './engine.ts'
import { listFolderOrEmpty } from './places.ts'

/** @param docker is given if it can take over. @throws CodedError `container.cdi_too_new` */
export async function chooseGpuEngine(
  podman: ContainerEngine,
  docker: ContainerEngine | undefined,
  call: EngineCliRunner,
  folders: readonly string[] = ['/etc/cdi', '/var/run/cdi'],
): Promise<ContainerEngine> {
  const files = folders
    .flatMap((folder) =>
      (tryOrUndefined(() => listFolderOrEmpty(folder)) ?? []).map((name) => join(folder, name)),
    )
    .filter((path) => /\.(yaml|json)$/.test(path))
    .map((path) => ({ path, text: tryOrUndefined(() => readFileSync(path, 'utf8')) ?? '' }))
    .filter(({ text }) => text.includes('nvidia.com/gpu'))
  const [first] = files
  if (first === undefined) return docker ?? podman
  if (files.some(({ text }) => /cdiVersion\W+0\.[0-6]\./.test(text))) return podman
  const { stdout } = await call([podman.path, '--version'], LIMITS.engineEndMsMax)
  if (!/version ([1-4]|5\.0)\./.test(stdout)) return podman
  if (docker === undefined) throw new CodedError('container.cdi_too_new', { path: first.path })
  return docker
}
