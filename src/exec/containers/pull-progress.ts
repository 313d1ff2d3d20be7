/** Reads what podman and Docker print: the progress of a pull, and the causes of failures. */

import { constants } from 'node:os'
import { stripVTControlCharacters } from 'node:util'
import { z } from 'zod'
import { CodedError, formatSize, LIMITS } from '../../base/index.ts'
import type { ImageBuild, ResolvedImage } from '../execution.ts'
import { qualifyImageName } from './arguments.ts'
import type { EngineName } from './engine.ts'

interface About {
  readonly engine: EngineName
  readonly image: string
}

/** Such as `26a3c87857f2: Downloading [=>  ]  36.45kB/2.78MB` and `Copying blob 26a3c87857f2 [=>--] 1.0MiB / 2.7MiB`. */
const LAYER_BYTES = /\b([0-9a-f]{12})\b.*?([\d.]+) ?([kKMGT]?)(i?)[bB] ?\/ ?([\d.]+) ?([kKMGT]?)(i?)[bB]/
const LAYER_DONE = /\b([0-9a-f]{12})\b.*(Download complete|Verifying Checksum|Extracting|Pull complete| done)/

/** Parses the progress of an image pull. The pull must write to a terminal, because only then do engines print byte counts. */
export class PullProgress {
  private readonly layers = new Map<string, { bytes: number; total: number }>()
  private rest = ''
  private last = ''

  take(text: string): void {
    const lines = (this.rest + text).split(/[\r\n]/)
    this.rest = (lines.pop() ?? '').slice(-LIMITS.engineLineCharsMax)
    for (const line of lines.map(cleaned)) if (/\w/.test(line)) this.read(line)
  }

  /** The progress to display, such as `1.2 GB of 3.4 GB`. Before and after the download, this is the engine's last output line. */
  get line(): string {
    const sum = (field: 'bytes' | 'total'): number =>
      [...this.layers.values()].reduce((all, layer) => all + layer[field], 0)
    return sum('bytes') < sum('total')
      ? `${formatSize(sum('bytes'))} of ${formatSize(sum('total'))}`
      : this.last
  }

  get lastLine(): string {
    return cleaned(this.rest) || this.last
  }

  private read(line: string): void {
    this.last = line
    const [, done] = LAYER_DONE.exec(line) ?? []
    const known = this.layers.get(done ?? '')
    if (known !== undefined) known.bytes = known.total
    const [, id, ...numbers] = (done === undefined && LAYER_BYTES.exec(line)) || []
    if (id !== undefined && (this.layers.has(id) || this.layers.size < LIMITS.imageLayersMax))
      this.layers.set(id, { bytes: bytesOf(numbers.slice(0, 3)), total: bytesOf(numbers.slice(3)) })
  }
}

const bytesOf = ([number = '', unit = '', binary = '']: readonly string[]): number =>
  Number(number) * (binary === '' ? 1000 : 1024) ** (unit === '' ? 0 : 1 + 'KMGT'.indexOf(unit.toUpperCase()))

const cleaned = (line: string): string =>
  stripVTControlCharacters(line)
    .replace(/\[[=>\- ]*\]/, '')
    .replace(/[\p{Cc}\s]+/gu, ' ')
    .trim()
    .slice(0, LIMITS.engineLineCharsMax)
    .toWellFormed()

/** Extracts the cause of a failure from stderr, skipping Docker's usage hints and log lines. */
export function extractEngineError(stderr: string): string {
  const lines = stderr
    .split(/[\r\n]/)
    .map((line) => cleaned(line.replace(/[0-9a-f]{64}/g, (id) => id.slice(0, 12))))
  const said = lines.filter(
    (line) =>
      line !== '' && !/^(time=|ERRO\[|See '|Run 'docker|Error: failed to start containers)/.test(line),
  )
  return (said.at(-1) ?? 'it gave no reason').replace(/^Error( response from daemon)?: /, '')
}

export const isUnknownImage = (stderr: string): boolean =>
  /image not known|no such image|failed to find image/i.test(stderr)

export function parsePullError(
  { engine, image, node = 'NODE' }: About & { readonly node?: string },
  line: string,
): CodedError {
  const said = extractEngineError(line)
  const full = qualifyImageName(image)
  // Treat "access denied" like "not found": Docker Hub gives the same response for a private image and a missing one.
  if (
    image.startsWith('localhost/') ||
    /manifest unknown|name unknown|access.* denied|unauthorized|repository does not exist|: not found/i.test(
      said,
    )
  )
    return new CodedError('container.no_image', {
      engine,
      image,
      node,
      said,
      registry: full.split('/')[0] ?? '',
    })
  return new CodedError('container.pull_failed', { engine, image: full, said })
}

export function parseContainerStartError({ engine, image }: About, stderr: string): CodedError {
  const [, gpu] = /(?:unresolvable CDI devices|stat) nvidia\.com\/gpu=([\w-]+)/.exec(stderr) ?? []
  if (gpu !== undefined) return new CodedError('container.no_cdi_name', { gpu })
  const [, path] = /workdir "(.*)" does not exist/.exec(stderr) ?? []
  if (path !== undefined) return new CodedError('container.no_folder', { image, path })
  if (engine === 'docker' && /open .*\.env: (permission denied|no such file)/.test(stderr))
    return new CodedError('container.docker_confined')
  if (/could not select device driver|failed to discover GPU vendor/.test(stderr))
    return new CodedError('container.no_gpu_driver')
  return new CodedError('container.not_started', {
    engine,
    image: qualifyImageName(image),
    said: extractEngineError(stderr),
  })
}

/** Finds the warning that engines print, instead of failing, when they cannot enforce a limit. Missing swap accounting is ignored, because memory is still limited. */
export function findIgnoredLimitWarning(stderr: string): string | undefined {
  return stderr
    .split('\n')
    .map(cleaned)
    .find((line) => /limits are not supported|discarded/i.test(line))
}

/** Parses the exec errors of catatonit and tini, the init processes of podman and Docker. @returns `undefined` if the program started. */
export function parseInitExecError(image: string, program: string, stderr: string): CodedError | undefined {
  const [, cause] =
    /^(?:ERROR \(catatonit:\d+\): failed to exec pid1|\[FATAL tini \(\d+\)\] exec .* failed): (No such file|Permission denied)/.exec(
      stderr,
    ) ?? []
  if (cause === undefined) return undefined
  if (cause === 'Permission denied') return new CodedError('container.not_executable', { program })
  return new CodedError(program === '/bin/sh' ? 'container.no_shell' : 'container.no_program', {
    image,
    program,
  })
}

const words = z.array(z.string()).nullish()
const configSchema = z
  .object({
    Entrypoint: words,
    WorkingDir: z.string().nullish(),
    Cmd: words,
    Env: words,
    User: z.string().nullish(),
    StopSignal: z.string().nullish(),
  })
  .nullable()

export const IMAGE_BUILD_FORMAT = '--format=[{{json .Created}},{{json .RepoTags}},{{json .RepoDigests}}]'

/** The time of a build survives `save` and `load`, unlike its id. podman names its builds `localhost/…`, and Docker gives them no digest. */
export function parseImageBuild(engine: ImageBuild['engine'], stdout: string): ImageBuild {
  const [created, tags, digests] = z.tuple([z.coerce.date(), words, words]).parse(JSON.parse(stdout))
  const isBuiltHere =
    engine === 'podman' ? !!tags?.some((tag) => tag.startsWith('localhost/')) : !digests?.length
  return { engine, createdUnixMs: Math.max(0, created.getTime()), isBuiltHere }
}

export const IMAGE_INSPECT_FORMAT = '--format={{.Id}} {{json .Config}}'

export function parseImageInspection(stdout: string): Omit<ResolvedImage, 'engine'> {
  const at = stdout.indexOf(' ')
  const config = configSchema.parse(JSON.parse(stdout.slice(at)))
  const signal = (config?.StopSignal ?? '').toUpperCase().replace(/^SIG/, '')
  return {
    id: stdout.slice(0, at).replace(/^sha256:/, ''),
    workdir: config?.WorkingDir || '/',
    // `ENTRYPOINT [""]` clears the entry point of the base image.
    entrypoint: config?.Entrypoint?.[0] ? config.Entrypoint : [],
    command: config?.Cmd ?? [],
    user: (config?.User ?? '').replace(/^(root|0)(:.*)?$/, ''),
    home: config?.Env?.findLast((one) => one.startsWith('HOME='))?.slice('HOME='.length),
    nonShellEnv: pickNonShellVariables(config?.Env),
    stopSignal: /^\d\d?$/.test(signal) ? Number(signal) : constants.signals[`SIG${signal}` as NodeJS.Signals],
  }
}

/** Picks the variables that a shell would drop, such as `my.opt=1`, from the `Env` of an image or container. */
export const pickNonShellVariables = (env: unknown): Record<string, string> =>
  Object.fromEntries(
    (words.parse(env) ?? []).flatMap((one) => {
      const [, name, value = ''] = /^(?![A-Za-z_]\w*=)([^=]+)=(.*)$/s.exec(one) ?? []
      return name === undefined ? [] : [[name, value]]
    }),
  )
