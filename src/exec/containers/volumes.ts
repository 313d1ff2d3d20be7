/** Names the volumes that an image declares. Engines create a named volume on first use, and `rm --volumes` spares it. */
import { createHash } from 'node:crypto'
import { resolve } from 'node:path'
import { CodedError, LIMITS } from '../../base/index.ts'
import type { ContainerPlan, NamedVolume } from './arguments.ts'
import type { ContainerEngine, EngineCliRunner } from './engine.ts'
import { buildContainerName, GATE_MOUNT_PATH } from './places.ts'
import { extractEngineError } from './pull-progress.ts'

export interface EngineContext {
  readonly engine: ContainerEngine
  readonly call: EngineCliRunner
  readonly owner: string
}

/** @throws CodedError `container.engine_failed` */
export async function planNamedVolumes(
  context: EngineContext,
  { container, spec }: ContainerPlan,
  signal: AbortSignal,
): Promise<readonly NamedVolume[]> {
  const { volumeKey, image, resolved } = container
  if (volumeKey === undefined) return []
  const config = await askEngine(
    context,
    ['image', 'inspect', '--format={{json .Config}}', resolved?.id ?? image],
    signal,
  )
  const declared = new Set(Object.keys(JSON.parse(config)?.Volumes ?? {}).map((path) => resolve('/', path)))
  const mounted = [
    GATE_MOUNT_PATH,
    ...(spec.folders ?? []).flatMap(({ path, mounts = [] }) => [
      resolve(path),
      ...mounts.map(({ target }) => target),
    ]),
  ]
  const prefix = buildContainerName(context.owner, volumeKey)
  return [...declared]
    .filter((path) => !mounted.includes(path))
    .map((path) => ({
      path,
      name: `${prefix}-${createHash('sha256').update(path).digest('hex').slice(0, 12)}`,
    }))
}

/** @throws CodedError `container.engine_failed`, also while a container still uses a volume. */
export async function removeNamedVolumes(context: EngineContext, volumeKey: string): Promise<void> {
  const prefix = buildContainerName(context.owner, volumeKey)
  const listed = await askEngine(context, ['volume', 'ls', '--quiet', `--filter=name=${prefix}`])
  const names = listed.split('\n').filter((name) => name.startsWith(prefix))
  if (names.length > 0) await askEngine(context, ['volume', 'rm', ...names])
}

/** @returns the standard output. @throws CodedError `container.engine_failed` */
export async function askEngine(
  { engine, call }: EngineContext,
  words: readonly string[],
  signal?: AbortSignal,
): Promise<string> {
  const { isOk, stdout, stderr } = await call([engine.path, ...words], LIMITS.enginePrepareMsMax, signal)
  if (isOk) return stdout
  throw new CodedError('container.engine_failed', { engine: engine.name, said: extractEngineError(stderr) })
}
