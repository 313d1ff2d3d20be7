/** Cleans up after containers: returns their files to the node's account and removes the containers. Failed removals are retried, even after a node restart. */

import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { z } from 'zod'
import { LIMITS, type Logger, tryOrUndefined } from '../../base/index.ts'
import { syncPath } from '../../os/index.ts'
import type { TaskMountPath } from '../execution.ts'
import { type ContainerEngine, ENGINE_NAMES, type EngineCliRunner } from './engine.ts'
import {
  containerStateFolder,
  containersFolder,
  listFolderOrEmpty,
  NODE_CONTAINER_LABEL,
  removeContainerGate,
} from './places.ts'
import { extractEngineError } from './pull-progress.ts'

const recordSchema = z.object({
  engine: z.object({ name: z.enum(ENGINE_NAMES), path: z.string() }),
  folders: z.array(z.string()),
})

interface RemovalInit {
  readonly directory: string
  readonly owner: string
  readonly call: EngineCliRunner
  readonly logger: Logger
  /** Called when a removal has failed and `sweep` must retry it. */
  readonly onLeft: () => void
}

export class ContainerCleanup {
  private readonly init: RemovalInit
  /** The names of containers still in use by running executions, which `sweep` must not remove. */
  private readonly kept = new Set<string>()
  private readonly removing = new Set<Promise<boolean>>()

  constructor(init: RemovalInit) {
    this.init = init
  }

  engineOf(name: string): ContainerEngine | undefined {
    return this.read(name)?.engine
  }

  keep(name: string): void {
    this.kept.add(name)
  }

  /** Records a container on disk, so that it can be cleaned up after a crash or a power cut. Call before creating the container. */
  async track(name: string, engine: ContainerEngine, folders: readonly TaskMountPath[]): Promise<void> {
    const own = folders.flatMap(({ path, isNamedPath }) => (isNamedPath ? [] : path))
    writeFileSync(this.recordPath(name), JSON.stringify({ engine, folders: own }))
    const { directory } = this.init
    const parents = [containerStateFolder(directory, name), containersFolder(directory), directory]
    await Promise.all([this.recordPath(name), ...parents].map(syncPath))
  }

  /** Gives a task's files back to the node's account. Under rootless podman, `tar` or `chown` can give them other uids, making them inaccessible. */
  async repairOwners(name: string): Promise<void> {
    const record = this.read(name)
    const folders = record?.folders.filter((path) => existsSync(path)) ?? []
    if (record?.engine.name !== 'podman' || process.getuid?.() === 0 || folders.length === 0) return
    const foreignOwned = ['-xdev', '(', '!', '-uid', '0', '-o', '!', '-gid', '0', ')']
    const argv = [
      record.engine.path,
      'unshare',
      'find',
      ...folders,
      ...foreignOwned,
      '-exec',
      'chown',
      '-h',
      '0:0',
      '{}',
      '+',
    ] as const
    const { isOk, stderr } = await this.init.call(argv, LIMITS.enginePrepareMsMax)
    if (!isOk)
      this.init.logger.warn(
        { name, said: extractEngineError(stderr) },
        'files of a container may belong to another user',
      )
  }

  /** @returns whether the engine has confirmed that the container is gone. */
  async remove(name: string, engine: ContainerEngine): Promise<boolean> {
    removeContainerGate(this.init.directory, name)
    const removed = this.removeAll(engine, [name])
    this.removing.add(removed)
    const isGone = await removed
    this.removing.delete(removed)
    this.kept.delete(name)
    if (isGone) this.forget(name)
    else this.init.onLeft()
    return isGone
  }

  get settled(): Promise<unknown> {
    return Promise.all(this.removing)
  }

  /** The containers that belong to no running execution. */
  get left(): readonly string[] {
    return listFolderOrEmpty(containersFolder(this.init.directory)).filter((name) => !this.kept.has(name))
  }

  /** Retries pending removals, if any. Also removes containers that the engine created after the node gave up. @returns whether none is left. */
  async sweep(): Promise<boolean> {
    const { call, owner } = this.init
    let isClean = true
    for (const [, names] of Map.groupBy(this.left, (name) => this.read(name)?.engine.path)) {
      const engine = this.read(names[0] ?? '')?.engine
      if (engine !== undefined && existsSync(engine.path)) {
        const filter = `--filter=label=${NODE_CONTAINER_LABEL}=${owner}`
        const listed = await call(
          [engine.path, 'ps', '--all', filter, '--format={{.Names}}'],
          LIMITS.engineEndMsMax,
        )
        const stale = listed.stdout.split('\n').filter((name) => name !== '' && !this.kept.has(name))
        if (!listed.isOk || !(await this.removeAll(engine, stale))) {
          isClean = false
          continue
        }
      }
      for (const name of names) this.forget(name)
    }
    return isClean
  }

  private async removeAll({ name, path }: ContainerEngine, names: readonly string[]): Promise<boolean> {
    if (names.length === 0) return true
    const argv = [
      path,
      'rm',
      '--force',
      '--volumes',
      ...(name === 'podman' ? ['--time=0'] : []),
      ...names,
    ] as const
    const { isOk, stderr } = await this.init.call(argv, LIMITS.engineEndMsMax)
    if (!isOk)
      this.init.logger.warn(
        { names, said: extractEngineError(stderr) },
        'a container could not be removed yet',
      )
    return isOk
  }

  private forget(name: string): void {
    try {
      rmSync(containerStateFolder(this.init.directory, name), { recursive: true, force: true })
    } catch (err) {
      this.init.logger.warn({ err }, 'the record of a container could not be removed')
    }
  }

  /** Reads a container's record. `undefined` if it is missing or incomplete, which means that the container was never created. */
  private read(name: string): z.output<typeof recordSchema> | undefined {
    return tryOrUndefined(() => recordSchema.parse(JSON.parse(readFileSync(this.recordPath(name), 'utf8'))))
  }

  private recordPath(name: string): string {
    return join(containerStateFolder(this.init.directory, name), 'note.json')
  }
}
