/** Adds to a task's environment what is installed in it now. */

import { statSync } from 'node:fs'
import {
  CodedError,
  describeFileError,
  isPrivateUrl,
  LIMITS,
  listAllIndexes,
  type PythonEnvironment,
} from '../../../../base/index.ts'
import type { Installed } from '../../core/installed.ts'
import { pack } from '../packing.ts'
import { hideIndexSecrets, hidePackageSecrets, type UrlSecrets } from '../url-secrets.ts'
import { readEdits } from './installed-files.ts'
import { type HomeEnvironment, type Location, readInstalled } from './read-installed.ts'
import { listExtensions, readLocalPackages } from './read-local.ts'

interface Recorded extends Pick<PythonEnvironment, 'packages' | 'local'> {
  readonly privateNames: readonly string[]
}

interface Reading {
  readonly home: HomeEnvironment
  readonly stamp: string
  /** Absent if it has sources, which change without an installation. */
  readonly recorded: Recorded | undefined
}

/** An installation within a tick of the file system's clock may have left the same stamp. */
const SETTLED_MS = 2000

function readStamp({ folders }: HomeEnvironment): string {
  const times = folders.map((path) => statSync(path, { throwIfNoEntry: false })?.ctimeMs ?? 0)
  return times.join()
}

export class EnvironmentRecorder {
  private readonly readings = new Map<string, Reading>()
  private readonly readUnixMs: () => number

  constructor(readUnixMs: () => number) {
    this.readUnixMs = readUnixMs
  }

  /**
   * @param folder the uploaded one. @param secrets takes what the record has left out of its URLs.
   * @throws CodedError `environment.unreadable`, `limit.exceeded`
   */
  async record(
    environment: PythonEnvironment,
    folder: string | undefined,
    secrets: UrlSecrets = new Map(),
  ): Promise<PythonEnvironment> {
    const { prefix } = environment
    const ofIndexes = listAllIndexes(environment).flatMap(({ url, isPrivate = isPrivateUrl(url) }) =>
      isPrivate ? `the index at ${/\/\/(?:[^/]*@)?([^/?#]*)/.exec(url)?.[1]}` : [],
    )
    const withParts = (parts: readonly string[]): PythonEnvironment => ({
      ...hideIndexSecrets(environment, secrets),
      privateParts: parts.length > 0 ? [...new Set(parts)].slice(0, LIMITS.namedPathsMax) : undefined,
    })
    if (prefix === undefined) return withParts(ofIndexes)
    try {
      const { home, recorded } = await this.read({ ...environment, prefix }, folder)
      // These change without an installation.
      const edits = await readEdits(home.modules)
      const extensions = folder === undefined ? [] : await listExtensions(home, folder)
      const installed = hidePackageSecrets(home.installed, secrets)
      return {
        ...withParts([
          ...ofIndexes,
          ...home.privateNames.map((name) => `the address of ${name}`),
          ...recorded.privateNames.map((name) => `the files of ${name}`),
          ...extensions,
        ]),
        packages: edits ? pack({ ...installed, ...edits }) : recorded.packages,
        local: recorded.local,
        extensions: extensions.length > 0 ? extensions : undefined,
      }
    } catch (cause) {
      if (cause instanceof CodedError) throw cause
      throw new CodedError(
        'environment.unreadable',
        { path: prefix, reason: describeFileError(cause) },
        { cause },
      )
    }
  }

  async readInstalled(
    { prefix, ...rest }: PythonEnvironment,
    folder: string | undefined,
  ): Promise<Installed | undefined> {
    return prefix === undefined ? undefined : (await this.read({ ...rest, prefix }, folder)).home.installed
  }

  private async read(
    location: Location,
    folder: string | undefined,
  ): Promise<{ home: HomeEnvironment; recorded: Recorded }> {
    const key = JSON.stringify([location.prefix, location.sites, location.linkFolders, folder])
    const beganUnixMs = this.readUnixMs()
    const known = this.readings.get(key)
    const isCurrent = known !== undefined && known.stamp === readStamp(known.home)
    if (isCurrent && known.recorded) return { home: known.home, recorded: known.recorded }
    const home = isCurrent ? known.home : await readInstalled(location)
    const { privateNames, ...local } = await readLocalPackages(home, folder)
    const hasLocal = local.files.length + local.sources.length + local.absent.length > 0
    const recorded = {
      packages: pack(hidePackageSecrets(home.installed, new Map())),
      local: hasLocal ? pack({ ...local, names: home.local.map(({ name }) => name) }) : undefined,
      privateNames,
    }
    const hasSources = local.absent.length > 0 || local.files.some(([path]) => path.startsWith('src/'))
    const stamp = readStamp(home)
    if (this.readings.size >= LIMITS.rememberedEnvironmentsMax) this.readings.clear()
    if (stamp.split(',').every((ms) => Number(ms) < beganUnixMs - SETTLED_MS))
      this.readings.set(key, { home, stamp, recorded: hasSources ? undefined : recorded })
    return { home, recorded }
  }
}
