/** Reads `populi.project.toml` with the option parsers of `populi run`, so that both accept the same values. */
import { readdirSync, statSync } from 'node:fs'
import { isAbsolute, relative, resolve, sep } from 'node:path'
import type { Option } from 'commander'
import { CodedError, describeFileError, LIMITS, PROJECT_TOOLS } from '../../base/index.ts'
import { findClosestWord, formatValueForError } from '../../base/values/index.ts'
import { TomlOptionParser } from './option-values.ts'

/** The shell command that prepares the worker's copy of the folder, and the files whose changes trigger a rerun. */
export interface ProjectSetup {
  readonly run: string
  readonly when: readonly string[]
  /** `false`: it sees no GPUs, and can run while its task waits for them. */
  readonly gpus?: boolean
}

interface ReadProject {
  /** Values by the names that commander gives them, such as `minVram`. */
  readonly options: Readonly<Record<string, unknown>>
  /** The display text of each entry of `options`, such as `gpus = 2`. Values of environment variables are omitted. */
  readonly shown: ReadonlyMap<string, string>
  readonly setup: ProjectSetup | undefined
}

type Table = Readonly<Record<string, unknown>>

const SETUP = 'setup'
const SETUP_WHEN = 'setup-when'
const SETUP_GPUS = 'setup-gpus'
const SETUP_KEYS = [SETUP, SETUP_WHEN, SETUP_GPUS]

export class ProjectReader {
  private readonly path: string
  private readonly root: string
  private readonly known: ReadonlyMap<string, Option>
  private readonly values = new TomlOptionParser(this.invalid.bind(this), this.placed.bind(this))

  /** @param known the options that the file can contain, by their names. */
  constructor(path: string, root: string, known: ReadonlyMap<string, Option>) {
    this.path = path
    this.root = root
    this.known = known
  }

  /** @throws CodedError `project.invalid`, `project.unknown_option`, `project.unreadable`, `input.not_text`, `limit.exceeded` */
  async read(): Promise<ReadProject> {
    const { [SETUP]: run, [SETUP_WHEN]: when, [SETUP_GPUS]: gpus, ...rest } = await this.table()
    const options: Record<string, unknown> = {}
    const shown = new Map<string, string>()
    for (const [key, given] of Object.entries(rest)) {
      const option = this.known.get(key)
      if (option === undefined) throw this.unknown(key)
      const name = option.attributeName()
      options[name] = this.values.value(option, key, given)
      const names = Object.keys(Object(given)).map((variable) => `env.${variable}`)
      shown.set(
        name,
        key === 'env' ? names.join(', ') : `${key} = ${formatValueForError(JSON.stringify(given))}`,
      )
    }
    return { options, shown, setup: this.setup(run, when, gpus) }
  }

  private async table(): Promise<Table> {
    // Loaded lazily, because most commands run without a project file.
    const { findTomlKeyLine, parseToml, readTextFile } = await import('../../node/text-files/index.ts')
    let text: string
    try {
      text = readTextFile(this.path, LIMITS.writtenFileBytesMax)
    } catch (cause) {
      if (cause instanceof CodedError) throw cause
      throw new CodedError(
        'project.unreadable',
        { path: this.path, reason: describeFileError(cause) },
        { cause },
      )
    }
    // Convert CRLF to LF, because a shell would treat the CR as part of a command's last word.
    const table = parseToml(text.replaceAll('\r\n', '\n'), ({ line, got, why, expected }) =>
      this.invalid(
        `line ${line}`,
        this.withoutSecret(got),
        `${expected ?? 'TOML with texts in quotes, such as on = "attic"'} (${why})`,
      ),
    )
    // In TOML, every line below `[env]` is a variable, also one that was appended to the file as an option.
    const variables = /^\s*\[\s*env\s*\]/m.test(text) ? Object.keys(Object(table['env'])) : []
    for (const key of variables.filter((one) => this.known.has(one) || SETUP_KEYS.includes(one))) {
      const line = findTomlKeyLine(text, ['env', key])
      if (line === undefined || text.split('\n')[line - 1]?.trimStart().startsWith(`"${key}"`)) continue
      throw this.invalid(
        `line ${line}`,
        `${key} = …`,
        `the option ${key} above [env], or "${key}" in quotes for a variable of that name`,
      )
    }
    return table
  }

  /** Masks the value in a line quoted in an error, unless the line sets a known option. An environment variable could hold a secret. */
  private withoutSecret(line: string): string {
    const [, key = ''] = /^([\w-]+)\s*=/.exec(line) ?? []
    const isOption = key !== 'env' && key !== 'secret' && (this.known.has(key) || SETUP_KEYS.includes(key))
    return isOption || !line.includes('=') ? line : `${line.slice(0, line.indexOf('='))}= …`
  }

  /** Resolves relative paths against the project folder. */
  private placed(key: string, text: string): string {
    if (['with', 'keep', 'live', 'env-file'].includes(key)) return resolve(this.root, this.inside(key, text))
    return key === 'environment' || (key === 'cwd' && !text.startsWith('@')) ? resolve(this.root, text) : text
  }

  private setup(run: unknown, when: unknown, gpus: unknown): ProjectSetup | undefined {
    if (run === undefined) {
      if ((when ?? gpus) === undefined) return undefined
      throw this.invalid(
        when === undefined ? SETUP_GPUS : SETUP_WHEN,
        formatValueForError(when ?? gpus),
        'setup as well, such as setup = "uv sync"',
      )
    }
    if (typeof run !== 'string' || run.trim() === '')
      throw this.invalid(SETUP, formatValueForError(run), 'a shell command, such as "uv sync"')
    if (gpus !== undefined && typeof gpus !== 'boolean')
      throw this.invalid(SETUP_GPUS, formatValueForError(gpus), 'true or false, without quotes')
    return {
      run,
      ...(gpus === false && { gpus }),
      when:
        when === undefined
          ? this.listLockFiles()
          : this.values.texts(SETUP_WHEN, when).map((one) => this.fileInside(one)),
    }
  }

  private listLockFiles(): readonly string[] {
    return readdirSync(this.root)
      .filter((name) => PROJECT_TOOLS.lockFiles.test(name))
      .sort()
  }

  /** Returns `path` relative to the project folder, and throws unless it is inside that folder. */
  private inside(key: string, path: string): string {
    const found = relative(this.root, resolve(this.root, path))
    if (found !== '' && found !== '..' && !found.startsWith(`..${sep}`) && !isAbsolute(found)) return found
    throw this.invalid(key, path, `a path in ${this.root}`)
  }

  /** Checks that a `setup-when` path is inside the project and not a folder. It need not exist yet, because the setup may create it. */
  private fileInside(path: string): string {
    const found = this.inside(SETUP_WHEN, path)
    if (statSync(resolve(this.root, found), { throwIfNoEntry: false })?.isDirectory() === true)
      throw this.invalid(SETUP_WHEN, path, 'a file, not a folder')
    return found
  }

  private invalid(key: string, got: string, accepts: string): CodedError {
    return new CodedError('project.invalid', { path: this.path, key, got, accepts })
  }

  private unknown(key: string): CodedError {
    const known = [...this.known.keys(), ...SETUP_KEYS].sort()
    const meant = findClosestWord(key, known)
    return new CodedError('project.unknown_option', {
      path: this.path,
      key,
      known: known.join(', '),
      ...(meant !== undefined && { meant }),
    })
  }
}
