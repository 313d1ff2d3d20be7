/** Runs the commands of one build under the guardian, and for a guest in its sandbox. */

import { randomUUID } from 'node:crypto'
import { addAbortListener } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { CodedError, dropCredentials, type ExecutionId, LIMITS } from '../../../../base/index.ts'
import { type ExecutionSpec, NO_DEADLINE } from '../../../../exec/index.ts'
import type { Executor } from '../../../../node/index.ts'
import { summarizeFailure } from '../../core/installer-output.ts'
import type { BuildPlace } from '../store.ts'

type Variables = Readonly<Record<string, string>>

export interface InstallerInit extends BuildPlace {
  readonly executor: Executor
  /** Those of the task that are meant for installers. */
  readonly variables: Variables
  readonly secrets: readonly string[]
  /** The entries that the build uses. */
  readonly held: ReadonlySet<string>
  /** @returns the folder of the tool's entry. */
  readonly requireTool: (name: 'uv' | 'micromamba') => Promise<string>
}

export interface Result {
  readonly isOk: boolean
  /** Without secrets. */
  readonly output: string
}

export const buildFailure = ({ output }: Pick<Result, 'output'>): CodedError =>
  new CodedError('environment.build_failed', { reason: summarizeFailure(output) })

export class Installer {
  readonly init: InstallerInit
  private lists = 0

  constructor(init: InstallerInit) {
    this.init = init
  }

  get prefix(): string {
    return join(this.init.folder, 'env')
  }

  async uv(words: readonly string[], variables: Variables = {}): Promise<Result> {
    const tool = await this.init.requireTool('uv')
    // uv would take PyTorch from that backend, and not from the index that the call names.
    const prefix = words.some((one) => one.startsWith('--index='))
      ? (['env', '-u', 'UV_TORCH_BACKEND'] as const)
      : ([] as const)
    return this.run([...prefix, join(tool, 'bin/uv'), '--color=never', '--no-python-downloads', ...words], {
      SSL_CERT_FILE: join(tool, 'certificates.pem'),
      UV_CACHE_DIR: join(this.init.cache, 'uv'),
      UV_LINK_MODE: 'hardlink',
      ...variables,
    })
  }

  /** Makes the conda environment anew. */
  async createConda(words: readonly string[], variables: Variables = {}): Promise<Result> {
    const tool = await this.init.requireTool('micromamba')
    const options = ['--yes', '--prefix', this.prefix, '--ssl-verify', join(tool, 'certificates.pem')]
    return this.run([join(tool, 'bin/micromamba'), 'create', ...options, ...words], {
      MAMBA_ROOT_PREFIX: join(this.init.cache, 'conda'),
      CONDA_PKGS_DIRS: join(this.init.cache, 'conda/pkgs'),
      MAMBA_REGISTER_ENVS: 'false',
      ...variables,
    })
  }

  /** The list lies where a guest's build can only read it. @returns its path. */
  writeList(lines: readonly string[], extension = 'txt'): string {
    const folder = join(this.init.folder, '../lists')
    mkdirSync(folder, { recursive: true })
    const path = join(folder, `${++this.lists}.${extension}`)
    writeFileSync(path, `${lines.join('\n')}\n`)
    return path
  }

  /** @throws the reason of the signal */
  async run(argv: ExecutionSpec['argv'], own: Variables = {}): Promise<Result> {
    const { executor, folder, cache, held, variables, signal, report } = this.init
    signal.throwIfAborted()
    const readOnly = [...held, ...(this.lists > 0 ? [join(folder, '../lists')] : [])].filter(
      (one) => one !== folder,
    )
    const spec: ExecutionSpec = {
      executionId: `build-${randomUUID()}` as ExecutionId,
      argv,
      cwd: folder,
      env: { ...variables, ...own, CUDA_VISIBLE_DEVICES: '', ROCR_VISIBLE_DEVICES: '' },
      deadline: NO_DEADLINE,
      folders: [
        ...[folder, cache].map((path) => ({ path, isNamedPath: false })),
        ...readOnly.map((path) => ({ path, isNamedPath: false, isReadOnly: true })),
      ],
    }
    let output = ''
    report('')
    const execution = executor.run(spec, async (_, chunk) => {
      output = (output + Buffer.from(chunk).toString()).slice(-LIMITS.installerOutputCharsMax)
      // An unfinished line could end within a secret.
      const end = output.lastIndexOf('\n')
      const line = this.mask(output.slice(output.lastIndexOf('\n', end - 1) + 1, Math.max(0, end))).trim()
      // A search for a Python ends with an error when all is well. A real failure comes with the result.
      if (/\w/.test(line) && !/^(error|warning|Activate with)\b/.test(line))
        report(line.slice(0, LIMITS.engineLineCharsMax).toWellFormed())
    })
    using _listener = addAbortListener(signal, () => execution.end('cancelled'))
    const { exitCode, error } = await execution.ended
    signal.throwIfAborted()
    return { isOk: exitCode === 0, output: this.mask(output + (error?.message ?? '')) }
  }

  private mask(text: string): string {
    return this.init.secrets.reduce(
      (masked, secret) => masked.replaceAll(secret, '***'),
      dropCredentials(text),
    )
  }
}
