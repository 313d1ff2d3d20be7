/** Reads the package indexes that pip, uv and Poetry use at home. */

import { existsSync, statSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import {
  CodedError,
  checkLimit,
  describeFileError,
  dropCredentials,
  expandUrlVariables,
  invalidInput,
  isPrivateUrl,
  LIMITS,
  listUrlVariables,
  type Notice,
  notice,
  type PythonEnvironment,
  VARIABLE_LOGIN,
} from '../../../base/index.ts'
import type { CliIo } from '../../../cli/index.ts'
import { parseToml, readForeignText, splitLines } from '../../../node/text-files/index.ts'
import { type LineOptions, parseRequirementOptions } from '../core/requirements.ts'
import { readSmallText } from './command-words.ts'

type Index = NonNullable<PythonEnvironment['indexes']>[number]
type Table = Readonly<Record<string, unknown>>

const KINDS = { 'index-url': 'default', 'extra-index-url': 'extra', 'find-links': 'links' } as const
const VARIABLES = {
  UV_DEFAULT_INDEX: 'default',
  UV_INDEX_URL: 'default',
  PIP_INDEX_URL: 'default',
  UV_INDEX: 'extra',
  UV_EXTRA_INDEX_URL: 'extra',
  PIP_EXTRA_INDEX_URL: 'extra',
  UV_FIND_LINKS: 'links',
  PIP_FIND_LINKS: 'links',
} as const

export interface IndexSearch {
  readonly env: CliIo['env']
  /** The names of the variables that the task gets. */
  readonly given: readonly string[]
  /** Takes a notice about each file that may name an index, and cannot be read. */
  readonly warn: (notices: readonly Notice[]) => void
}

const homeOf = ({ env }: IndexSearch): string => env['HOME'] ?? homedir()
const configOf = (search: IndexSearch): string =>
  search.env['XDG_CONFIG_HOME'] || join(homeOf(search), '.config')

const listProjectFiles = (folders: readonly string[]): string[] =>
  [...new Set(folders)].flatMap((one) => [join(one, 'uv.toml'), join(one, 'pyproject.toml')])

const listUvSettings = (search: IndexSearch): string[] =>
  [search.env['UV_CONFIG_FILE'] || [join(configOf(search), 'uv/uv.toml'), '/etc/uv/uv.toml']].flat()

/** @param folders where the project's files are. @throws CodedError `limit.exceeded` */
export function readIndexes(
  search: IndexSearch,
  prefix: string,
  folders: readonly string[],
): Pick<PythonEnvironment, 'indexes' | 'linkFolders'> {
  const [home, own] = [homeOf(search), [...new Set(folders)]]
  const ofPip = [
    search.env['PIP_CONFIG_FILE'] ?? [],
    [
      prefix,
      join(configOf(search), 'pip'),
      join(home, 'Library/Application Support/pip'),
      join(home, '.pip'),
      '/etc',
    ].map((one) => join(one, 'pip.conf')),
  ].flat()
  const first = [
    ...readVariables(search, /^/, own),
    ...readSettings(search, [...listProjectFiles(own), ...listUvSettings(search)], parseTomlIndexes),
  ]
  const isOfUv = /^uv *=/m.test(readSmallText(join(prefix, 'pyvenv.cfg')))
  const required = own.flatMap((folder) =>
    locate(search, readRequirements(search, join(folder, 'requirements.txt'), isOfUv), own),
  )
  // pip prefers the index of a requirements file to that of a variable, and uv the other way round. So both are asked.
  const hasDefault = first.some(({ kind }) => kind === 'default')
  const all = dropRepeated([
    ...first,
    ...required.map((one): Index => (hasDefault && one.kind === 'default' ? { ...one, kind: 'extra' } : one)),
    ...readSettings(search, ofPip, parsePipSettings, own),
  ])
  const linkFolders = all.flatMap((one) => (isRemote(one) ? [] : one.url))
  return { indexes: all.filter(isRemote), ...(linkFolders.length > 0 && { linkFolders }) }
}

/**
 * The indexes that a command of uv has from outside its project. It gets them as variables, which outrank the project. So the project's
 * own are repeated where they come before the user's settings. @throws CodedError `limit.exceeded`
 */
export function readUvIndexes(
  search: IndexSearch,
  folders: readonly string[],
): Pick<PythonEnvironment, 'uvIndexes'> {
  const parse = (text: string): Index[] => parseTomlIndexes(text, true)
  const ofUser = readSettings(search, listUvSettings(search), parse)
  const ofProject = ofUser.length > 0 ? readSettings(search, listProjectFiles(folders), parse) : []
  const isNeeded = (one: Index): boolean =>
    !ofProject.includes(one) || (one.kind === 'extra' && ofUser.some(({ kind }) => kind === 'extra'))
  const all = dropRepeated([...readVariables(search, /^UV_/, folders), ...ofProject, ...ofUser])
  const uvIndexes = all.filter((one) => isRemote(one) && isNeeded(one))
  return uvIndexes.length > 0 ? { uvIndexes } : {}
}

function dropRepeated(all: readonly Index[]): Index[] {
  const isSame = (one: Index, other: Index): boolean =>
    one.url === other.url || (one.kind === 'default' && other.kind === 'default')
  const unique = all.filter((one, at) => at === all.findIndex((other) => isSame(one, other)))
  checkLimit('the number of package indexes', unique.length, LIMITS.environmentIndexesMax)
  return unique
}

function readVariables(search: IndexSearch, names: RegExp, folders: readonly string[]): Index[] {
  return Object.entries(VARIABLES).flatMap(([name, kind]) => {
    const value = names.test(name) ? search.env[name] : undefined
    return locate(search, parseUrls(kind, name === 'UV_FIND_LINKS' ? splitAtCommas(value) : value), folders)
  })
}

/** A relative folder is looked for beside the file that names it, and then in `folders`. */
const readSettings = (
  search: IndexSearch,
  paths: readonly string[],
  parse: (text: string) => Index[],
  folders: readonly string[] = [],
): Index[] =>
  paths.flatMap((path) => locate(search, readFile(search, path, parse), [dirname(path), ...folders]))

const locate = (search: IndexSearch, found: readonly Index[], bases: readonly string[]): Index[] =>
  found.flatMap((one) => {
    if (isRemote(one)) return removeLogin(one, search.given)
    const path = one.url.replace(/^file:(\/\/)?/, '').replace(/^~(?=\/)/, () => homeOf(search))
    const url = bases.map((base) => resolve(base, path)).find((folder) => existsSync(folder))
    return url === undefined || one.kind !== 'links' ? [] : { ...one, url }
  })

const isRemote = ({ url }: Pick<Index, 'url'>): boolean => /^https?:/i.test(url)

/** A login stays only if it consists of variables that the task gets. The rest of a URL that a space has cut is dropped. */
function removeLogin(index: Index, given: readonly string[]): Index[] {
  const [login = ''] = VARIABLE_LOGIN.exec(index.url) ?? []
  const isKept = login !== '' && listUrlVariables(login).every((name) => given.includes(name))
  const url = isKept ? index.url : dropCredentials(index.url.replaceAll(' ', '%20'))
  const isPrivate = login !== '' || isPrivateUrl(index.url.replaceAll(' ', '%20'))
  return URL.canParse(url.replace(/\$\{\w+\}/g, '1'))
    ? [{ ...index, url, ...(isPrivate && { isPrivate }) }]
    : []
}

/** A comma in a login separates nothing. */
const splitAtCommas = (list = ''): string[] => list.match(/(?:https?:\/\/[^\s/]*@|[^,])+/gi) ?? []

function readFile<Item>({ warn }: IndexSearch, path: string, parse: (text: string) => Item[]): Item[] {
  try {
    const isFile = statSync(path, { throwIfNoEntry: false })?.isFile()
    return isFile ? parse(readForeignText(path, LIMITS.dependencyFileBytesMax)) : []
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code === 'ENOTDIR') return []
    const cause = thrown instanceof CodedError ? thrown.message : describeFileError(thrown)
    warn(notice('environment.unread_indexes', { path, cause }))
    return []
  }
}

/** @param keepsExtras in pip, but not in uv, `--index-url` also removes the extra indexes before it. */
export function readRequirements(search: IndexSearch, first: string, keepsExtras: boolean): Index[] {
  let [found, isNoIndex] = [[] as Index[], false]
  let count = 0
  // A value within a URL may be a token, so the worker fills it in if the task has that variable.
  const expand = (line: string): string =>
    line.replace(/(https?:\/\/\S*)|\$\{[A-Z0-9_]+\}/gi, (word, url?: string) =>
      url === undefined ? expandUrlVariables(word, search.env) : word,
    )
  const apply = ({ indexUrl, extraIndexUrls, findLinks, ...line }: LineOptions, folder: string): void => {
    isNoIndex ||= line.isNoIndex
    const isKept = ({ kind }: Index): boolean =>
      kind === 'links' || (!isNoIndex && (!indexUrl || (keepsExtras && kind === 'extra')))
    const beside = findLinks && [resolve(folder, findLinks)].find((path) => existsSync(path))
    found = [
      ...found.filter(isKept),
      ...(indexUrl && !isNoIndex ? [{ kind: 'default', url: indexUrl } as const] : []),
      ...(isNoIndex ? [] : extraIndexUrls).map((url) => ({ kind: 'extra', url }) as const),
      ...(findLinks ? [{ kind: 'links', url: beside || findLinks } as const] : []),
    ]
  }
  const read = (path: string, above: readonly string[]): void => {
    checkLimit('the number of requirements files', ++count, LIMITS.requirementFilesMax)
    for (const line of readFile(search, path, (text) => parseRequirementOptions(splitLines(text), expand))) {
      const included = line.included?.replace(/^file:(\/\/)?/, '')
      if (included === undefined) apply(line, dirname(path))
      else if (isRemote({ url: included }))
        search.warn(notice('environment.unread_indexes', { path, cause: 'it includes a file by its URL' }))
      else if (![...above, path].includes(resolve(dirname(path), included)))
        read(resolve(dirname(path), included), [...above, path])
    }
  }
  read(first, [])
  return found
}

/** There is only one default index. Lists are separated by white space, and uv takes `NAME=URL`. */
const parseUrls = (kind: Index['kind'], value: unknown, name?: unknown): Index[] =>
  [value ?? []]
    .flat()
    .flatMap((one) => (kind === 'default' ? `${one}`.trim().split(/\s+#/, 1) : `${one}`.split(/\s+/)))
    .flatMap((word) => {
      const [, given = name, url = word] = /^([\w.-]+)=(https?:.*)/is.exec(word) ?? []
      const isName = typeof given === 'string' && /^[\w.-]{1,100}$/.test(given)
      return url === '' ? [] : { kind, url, ...(isName && { name: given }) }
    })

/** The values of `pip.conf` go on in lines that are indented further. Those for `install` count before the global ones. */
function parsePipSettings(text: string): Index[] {
  const sections = splitLines(text)
    .filter((line) => !/^\s*([#;]|$)/.test(line))
    .join('\n')
    .split(/^[ \t]*(?=\[)/m)
  return ['[install]', '[global]', '[download]']
    .flatMap((title) => sections.filter((section) => section.startsWith(title)))
    .flatMap((section) => [
      ...section.matchAll(
        /^([ \t]*)(?:--)?(index[-_]url|extra[-_]index[-_]url|find[-_]links)[ \t]*[=:](.*(?:\n\1[ \t].*)*)/gim,
      ),
    ])
    .flatMap(([, , key = '', value]) =>
      parseUrls(KINDS[key.toLowerCase().replaceAll('_', '-') as keyof typeof KINDS], value),
    )
}

/** @param isForUvRun leaves out the indexes that `uv run` does not search. */
function parseTomlIndexes(text: string, isForUvRun = false): Index[] {
  if (!/index|find-links|poetry\.source/.test(text)) return []
  // The error does not quote the line, which may have a password.
  const table: Table = parseToml(text, ({ line }) => invalidInput(`line ${line}`, '…', 'valid TOML'))
  const { uv = table, poetry }: Table = Object(table['tool'])
  const listTables = (value: unknown): Table[] => [value ?? []].flat().map(Object)
  return [
    ...listTables(Object(uv).index).flatMap((one) =>
      isForUvRun && one['explicit']
        ? []
        : parseUrls(one['default'] ? 'default' : 'extra', one['url'], one['name']),
    ),
    ...listTables(isForUvRun ? [] : Object(poetry).source).flatMap((one) =>
      parseUrls('extra', one['url'], one['name']),
    ),
    ...listTables(isForUvRun ? uv : [uv, Object(uv).pip]).flatMap((one) =>
      Object.entries(KINDS).flatMap(([key, kind]) => parseUrls(kind, one[key])),
    ),
  ]
}
