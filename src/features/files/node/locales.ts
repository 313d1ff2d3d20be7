/** Gives a command the locale of its user, which decides the order of `sort` and `*`, and the formats of numbers and dates (ADR 0144). */

import { execFile } from 'node:child_process'
import { existsSync, statSync } from 'node:fs'
import { mkdir, rename, rm } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import {
  LIMITS,
  LOCALE_NAMES,
  LOCALE_VARIABLE,
  PROJECT_TOOLS,
  parseLocale,
  tryOrUndefined,
} from '../../../base/index.ts'
import type { Host } from '../../../node/index.ts'
import { KeyedSerialQueue, syncTree } from '../../../os/index.ts'
import { commandOf, type WorkerTask } from '../../../task/index.ts'
import { isDataList } from '../core/index.ts'
import { readScripts } from './same-path/scripts.ts'

const COMPILER = '/usr/bin/localedef'
const SOURCES = '/usr/share/i18n/locales'
const FALLBACK = 'C.UTF-8'
/** As in `LC_ALL=sv_SE.UTF-8 sort`, or in a call of `setlocale`. */
const NAMED_LOCALE = /\b[a-z]{2,3}_[A-Z]{2}\.(UTF|utf)-?8\b/g

/** These pass on a locale without `LOCPATH`. */
const DROPS_LOCPATH = /\bsudo |(\benv +(-i|-|--ignore-environment) |\benv=\{(?!\*\*)).*\b(LANG|LC_[A-Z]+)\b/

/** `locale -a` lists `en_US.UTF-8` as `en_US.utf8`. */
const normalize = (locale: string): string =>
  locale.replace(/\.[^@]*/, (codeset) => codeset.toLowerCase().replaceAll('-', ''))

const run = (program: string, words: readonly string[]): Promise<{ stdout: string }> =>
  promisify(execFile)(program, words, { timeout: LIMITS.localeProgramMsMax, killSignal: 'SIGKILL' })

export interface ProvidedLocale {
  /** The command's own variables override these. */
  readonly env: Readonly<Record<string, string>>
  /** Those that could change its results, and that it does not get. */
  readonly lacking: readonly string[]
}

export class Locales {
  private readonly host: Host
  /** For the locales that the node has compiled. */
  private readonly folder: string
  private readonly turns = new KeyedSerialQueue()
  private installed: ReadonlySet<string> = new Set(['C', 'POSIX'])

  constructor(host: Host) {
    this.host = host
    this.folder = join(host.dataDir, 'locales')
  }

  /** Never rejects. @param owner the task whose locale it is. */
  async provide(owner: WorkerTask, copy: string): Promise<ProvidedLocale | undefined> {
    const { folder, host } = this
    const command = owner.work && commandOf(owner.work)
    const wanted = parseLocale(command?.env[LOCALE_VARIABLE] ?? '')
    const hasOwn =
      host.node.isGuest(owner.submitter) ||
      owner.resources?.image !== undefined ||
      LOCALE_NAMES.some((name) => name in host.config.commandsEnv)
    if (command === undefined || wanted['LANG'] === undefined || hasOwn) return undefined
    const scripts = (await readScripts(command, copy)).filter(({ name }) => !isDataList(name))
    const text = [command.argv.join(' '), ...scripts.map((one) => one.text)].join('\n')
    const named = [...new Set(text.match(NAMED_LOCALE))].slice(0, LIMITS.namedLocalesMax)
    const values = [...new Set([...named, ...Object.values(wanted)])]
    const { compiled, lacking } = await this.turns.run('', () => this.find(values))
    const env: Record<string, string> = compiled.length > 0 ? { LOCPATH: folder } : {}
    for (const name of LOCALE_NAMES) {
      const value = wanted[name] ?? ''
      // An empty variable counts as unset, and hides that of the node.
      if (value || process.env[name]) env[name] = lacking.includes(value) ? FALLBACK : value
    }
    const isPython = PROJECT_TOOLS.pythonPrograms.test(basename(command.argv[0]))
    const used = [...named, ...(wanted['LC_ALL'] ? [wanted['LC_ALL']] : Object.values(wanted))]
    const matters = (one: string): boolean => one !== FALLBACK && used.includes(one)
    if (isPython && !PROJECT_TOOLS.pythonUsesLocale.test(text)) return { env, lacking: [] }
    return { env, lacking: [...lacking, ...(DROPS_LOCPATH.test(text) ? compiled : [])].filter(matters) }
  }

  private async find(values: readonly string[]): Promise<Record<'compiled' | 'lacking', string[]>> {
    const isInstalled = (locale: string): boolean => this.installed.has(normalize(locale))
    if (!values.every((one) => isInstalled(one) || this.isCompiled(one))) {
      const { stdout } = await run('locale', ['-a']).catch(() => ({ stdout: '' }))
      this.installed = new Set(['C', 'POSIX', ...stdout.split('\n').map(normalize)])
    }
    const compiled: string[] = []
    for (const locale of values)
      if (!isInstalled(locale) && (await this.compile(locale))) compiled.push(locale)
    // With `LOCPATH`, glibc does not read the archive of the installed locales.
    for (const locale of compiled.length > 0 ? values.filter(isInstalled) : []) await this.compile(locale)
    return { compiled, lacking: values.filter((one) => !isInstalled(one) && !compiled.includes(one)) }
  }

  /** A new C library may have another format. */
  private isCompiled(locale: string): boolean {
    const [ownMs = 0, compilerMs = 0] = [join(this.folder, locale), COMPILER].map((path) =>
      tryOrUndefined(() => statSync(path).ctimeMs),
    )
    return ownMs > compilerMs
  }

  private async compile(locale: string): Promise<boolean> {
    if (this.isCompiled(locale)) return true
    const [, language, modifier = ''] = /^([a-z]+_[A-Z]+)\.utf8(@\w+)?$/.exec(normalize(locale)) ?? []
    const source = join(SOURCES, language + modifier)
    if (language === undefined || !existsSync(source)) return false
    const [draft, place] = [join(this.folder, '.draft'), join(this.folder, locale)]
    try {
      await mkdir(draft, { recursive: true })
      await run(COMPILER, ['--no-archive', '-i', source, '-f', 'UTF-8', draft])
      await syncTree(draft)
      await rm(place, { recursive: true, force: true })
      await rename(draft, place)
      return true
    } catch {
      return false
    }
  }
}
