/** Gets everything that the environment of one task needs from the store, and builds what is missing. */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { COMPILER_VARIABLE, type Notice, notice, type PythonEnvironment } from '../../../../base/index.ts'
import type { Executor } from '../../../../node/index.ts'
import { NODE_FLAGS } from '../../../../os/index.ts'
import { type GpuTarget, planBuild } from '../../core/build-plan.ts'
import { findDownload } from '../../core/downloads.ts'
import type { Installed } from '../../core/installed.ts'
import {
  type BuildPlace,
  type Entry,
  type EntryRequest,
  type EntryUser,
  type EnvironmentStore,
  hashOf,
} from '../store.ts'
import { buildConda } from './conda-build.ts'
import { buildFailure, Installer, type InstallerInit } from './installer.ts'
import { type BuildRequest, PipBuild } from './pip-build.ts'

const DOWNLOADER = fileURLToPath(
  new URL(import.meta.url.endsWith('.ts') ? '../download-main.ts' : './download-main.js', import.meta.url),
)
/** The owner of everything but the entries of guests. */
export const OWN = 'own'
/** Packages and `torch.compile` need the headers, which Debian has in a package of their own. */
const HAS_HEADERS = `import os, sysconfig; assert os.path.exists(sysconfig.get_path('include') + '/Python.h')`

/** It installs on Linux without a back end, and then breaks the import of Transformers. */
const MAC_ONLY = /^mlx(-metal)?$/

interface BuilderInit extends Pick<InstallerInit, 'variables' | 'secrets'> {
  readonly store: EnvironmentStore
  readonly node: string
  readonly owner: string
  readonly executor: Executor
  /** Runs commands in the owner's sandbox, if that is a guest. */
  readonly confined: Executor
  /** What the variables may change about a build, without the values of secrets. */
  readonly settings: readonly string[]
}

type Recipe = Omit<EntryRequest, 'build'> & {
  readonly build: (installer: Installer, user: EntryUser) => Promise<readonly Notice[]>
}

export class EnvironmentBuilder {
  private readonly init: BuilderInit

  constructor(init: BuilderInit) {
    this.init = init
  }

  /** Its folder has the environment as `env`. @throws CodedError `environment.build_failed` */
  async requirePackages(
    installed: Installed,
    { indexes = [], name }: Pick<PythonEnvironment, 'indexes'> & { readonly name: string },
    gpus: GpuTarget | undefined,
    user: EntryUser,
  ): Promise<Entry> {
    const { owner, node, settings, variables } = this.init
    const isSamePlatform = installed.platform === `${process.platform}-${process.arch}`
    const plan = planBuild(installed, isSamePlatform, gpus)
    // Most environments are the same with and without a GPU, and are then built once.
    const target = Object.keys(plan).length > 0 ? gpus : undefined
    const forMac =
      installed.platform.startsWith('darwin') && !isSamePlatform
        ? installed.packages.filter(({ name }) => MAC_ONLY.test(name))
        : []
    const compilers = Object.entries(variables).filter(([one]) => COMPILER_VARIABLE.test(one))
    const isCompiled = settings.some((one) => COMPILER_VARIABLE.test(one.replace(/=.*/s, '')))
    const build: Recipe['build'] = async (installer, builder) => {
      const torch = [...installed.packages, ...(installed.conda ?? [])].find((one) =>
        /^(py)?torch$/.test(one.name),
      )
      keyCompiledWheels(installer, installed, [compilers.sort(), torch?.version, plan.backends, plan.conda])
      const request: BuildRequest = {
        installer,
        indexes,
        target,
        plan,
        site: join(installer.prefix, `lib/python${installed.python}/site-packages`),
        platform: installed.platform,
        isSamePlatform,
        absent: new Map(forMac.map((one) => [one.name, 'it is made for a Mac'])),
        withoutGpu: new Map(plan.withoutGpu),
        unverified: new Map(),
      }
      if (installed.conda) await buildConda(request, installed.conda)
      else await this.createVenv(installer, installed.python, builder)
      if (installed.packages.length > 0)
        await new PipBuild(request).install(installed.packages, installed.overlapping)
      if (installed.edits ?? installed.dataEdits) await applyEdits(installer, installed)
      // What a task installs goes into its layer. A guest could not save its bytecode later.
      if (installed.conda)
        await installer.run(['sh', '-c', 'printf "[install]\\nuser = true\\n" >env/pip.conf'])
      if (owner !== OWN)
        await installer.run(['env/bin/python', '-m', 'compileall', '-qqj0', `${installer.prefix}/lib`])
      const list = (causes: Map<string, string>) => Array.from(causes, ([one, cause]) => `${one} (${cause})`)
      return [
        ...notice('environment.incomplete', { node, packages: list(request.absent) }),
        ...notice('environment.unverified', { node, packages: list(request.unverified) }),
        ...[...request.withoutGpu].flatMap(([packages, cause]) =>
          notice('environment.no_gpu', { node, packages, cause }),
        ),
      ]
    }
    const addresses = indexes.map(({ isPrivate: _, ...index }) => index)
    // The number rises with each change to how such packages are built, so that no earlier build is taken.
    const revision = isCompiled || forMac.length > 0 ? [2] : []
    const key = [installed, addresses, target && plan, settings, ...revision]
    return await this.require({ owner, key, name, proof: 'env/bin/python', build }, user)
  }

  /** @returns the folder of the program. */
  async requireTool(name: 'uv' | 'micromamba' | 'pixi' | 'poetry', user: EntryUser): Promise<string> {
    if (name === 'pixi' || name === 'poetry')
      return join((await this.require(this.describeCondaPackage(name, name), user)).folder, 'env/bin')
    const build: Recipe['build'] = async (installer) => {
      const result = await installer.run(
        [process.execPath, ...NODE_FLAGS, '--use-system-ca', DOWNLOADER, name, installer.init.folder],
        { NODE_USE_ENV_PROXY: '1' },
      )
      if (!result.isOk) throw buildFailure(result)
      return []
    }
    const recipe = {
      owner: OWN,
      key: findDownload(name, process.arch) ?? name,
      name,
      proof: `bin/${name}`,
      build,
    }
    // Everybody runs this tool, so a guest's variables must not reach its download.
    const builder = this.init.owner === OWN ? this : new EnvironmentBuilder({ ...this.init, variables: {} })
    return join((await builder.require(recipe, user)).folder, 'bin')
  }

  /** @returns the folder of its programs. */
  async requirePython(version: string, user: EntryUser): Promise<string> {
    return join((await this.require(this.describePython(version), user)).folder, 'env/bin')
  }

  /** The entry that an environment of this version may link to. */
  holdPython(version: string, user: EntryUser): void {
    this.init.store.find(this.describePython(version), user)
  }

  private async createVenv(installer: Installer, version: string, user: EntryUser): Promise<void> {
    const python = await this.choosePython(installer, version, user)
    const result = await installer.uv([
      'venv',
      '--relocatable',
      '--no-project',
      '--python',
      python,
      installer.prefix,
    ])
    if (!result.isOk) throw buildFailure(result)
  }

  /** Prefers one that is here already. One without headers has to do if conda-forge is out of reach. */
  private async choosePython(installer: Installer, version: string, user: EntryUser): Promise<string> {
    const fetch = async (): Promise<string> => join(await this.requirePython(version, user), 'python')
    if (this.init.store.find(this.describePython(version), user)) return await fetch()
    const { isOk, output } = await installer.uv(['python', 'find', '--system', '--no-project', version])
    const found = isOk ? /^\/.*$/m.exec(output)?.[0] : undefined
    if (found === undefined) return await fetch()
    return (await installer.run([found, '-c', HAS_HEADERS])).isOk ? found : await fetch().catch(() => found)
  }

  private describePython(version: string): Recipe {
    const spec = version.endsWith('t') ? `python-freethreading=${version.slice(0, -1)}` : `python=${version}`
    return { ...this.describeCondaPackage(spec, 'python'), name: `Python ${version}` }
  }

  private describeCondaPackage(spec: string, program: string): Recipe {
    const build: Recipe['build'] = async (installer) => {
      const result = await installer.createConda(['--override-channels', '--channel', 'conda-forge', spec])
      if (!result.isOk) throw buildFailure(result)
      return []
    }
    return { owner: this.init.owner, key: spec, name: spec, proof: `env/bin/${program}`, build }
  }

  /** A build is a user of its own, because it may outlast the task that has begun it. */
  private require({ build, ...recipe }: Recipe, user: EntryUser): Promise<Entry> {
    const { store, executor, confined, variables, secrets } = this.init
    const run = async (place: BuildPlace): Promise<readonly Notice[]> => {
      const builder = { ...place, variant: user.variant, held: new Set<string>() }
      const installer = new Installer({
        ...builder,
        variables,
        secrets,
        executor: recipe.owner === OWN ? executor : confined,
        requireTool: async (name) => join(await this.requireTool(name, builder), '..'),
      })
      return await build(installer, builder).finally(() => store.release(builder))
    }
    return store.require({ ...recipe, build: run }, user)
  }
}

/** Each file is replaced, because it is a hard link that other builds share. Its package may be absent. */
const APPLY_EDITS = `import json, os, sys
for name, text in json.load(open(sys.argv[1], encoding='utf8')):
    path = os.path.join(sys.argv[2], name)
    if os.path.exists(path):
        os.unlink(path)
        with open(path, 'wb') as file: file.write(text.encode('latin1'))`

async function applyEdits(
  installer: Installer,
  { python, edits = [], dataEdits = [] }: Installed,
): Promise<void> {
  const list = installer.writeList([JSON.stringify([...edits, ...dataEdits])])
  const result = await installer.run([
    'env/bin/python',
    '-ISc',
    APPLY_EDITS,
    list,
    `env/lib/python${python}/site-packages`,
  ])
  if (!result.isOk) throw buildFailure(result)
}

/** uv keeps a wheel that it has compiled under the variables of its package, and under no others. The file is written before a guest's code runs. */
function keyCompiledWheels({ init }: Installer, { packages }: Installed, key: unknown): void {
  const lines = packages.map(({ name }) => `"${name}" = { POPULI_BUILD = "${hashOf(key)}" }`)
  writeFileSync(join(init.folder, 'uv.toml'), ['[extra-build-variables]', ...lines, ''].join('\n'), {
    flag: 'wx',
  })
}
