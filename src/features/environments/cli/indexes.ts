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

/** @param folders where the project's files are. @throws CodedError `limit.exceeded` */
export function readIndexes(
  search: IndexSearch,
  prefix: string,
  folders: readonly string[],
): Pick<PythonEnvironment, 'indexes' | 'linkFolders'> {
  const { env, given } = search
  const home = env['HOME'] ?? homedir()
  const config = env['XDG_CONFIG_HOME'] || join(home, '.config')
  const own = [...new Set(folders)]
  const ofPip = [
    env['PIP_CONFIG_FILE'] ?? [],
    [
      prefix,
      join(config, 'pip'),
      join(home, 'Library/Application Support/pip'),
      join(home, '.pip'),
      '/etc',
    ].map((one) => join(one, 'pip.conf')),
  ].flat()
  const ofUv = [
    ...own.flatMap((one) => [join(one, 'uv.toml'), join(one, 'pyproject.toml')]),
    join(config, 'uv/uv.toml'),
    '/etc/uv/uv.toml',
  ]
  // pip looks for a relative folder beside the file that names it, and then in the working directory.
  const locate = (found: readonly Index[], bases: readonly string[]): Index[] =>
    found.flatMap((one) => {
      if (isRemote(one)) return removeLogin(one, given)
      const path = one.url.replace(/^file:(\/\/)?/, '').replace(/^~(?=\/)/, () => home)
      const url = bases.map((base) => resolve(base, path)).find((folder) => existsSync(folder))
      return url === undefined || one.kind !== 'links' ? [] : { ...one, url }
    })
  const ofVariables = Object.entries(VARIABLES).flatMap(([name, kind]) =>
    locate(parseUrls(kind, name === 'UV_FIND_LINKS' ? splitAtCommas(env[name]) : env[name]), own),
  )
  const ofToml = ofUv.flatMap((path) => locate(readFile(search, path, parseTomlIndexes), [dirname(path)]))
  const isOfUv = /^uv *=/m.test(readSmallText(join(prefix, 'pyvenv.cfg')))
  const required = own.flatMap((folder) =>
    locate(readRequirements(search, join(folder, 'requirements.txt'), isOfUv), own),
  )
  // pip prefers the index of a requirements file to that of a variable, and uv the other way round. So both are asked.
  const hasDefault = [...ofVariables, ...ofToml].some(({ kind }) => kind === 'default')
  const all = [
    ...ofVariables,
    ...ofToml,
    ...required.map((one): Index => (hasDefault && one.kind === 'default' ? { ...one, kind: 'extra' } : one)),
    ...ofPip.flatMap((path) => locate(readFile(search, path, parsePipSettings), [dirname(path), ...own])),
  ]
  const isSame = (one: Index, other: Index): boolean =>
    one.url === other.url || (one.kind === 'default' && other.kind === 'default')
  const unique = all.filter((one, at) => at === all.findIndex((other) => isSame(one, other)))
  checkLimit('the number of package indexes', unique.length, LIMITS.environmentIndexesMax)
  const linkFolders = unique.flatMap((one) => (isRemote(one) ? [] : one.url))
  return { indexes: unique.filter(isRemote), ...(linkFolders.length > 0 && { linkFolders }) }
}

const isRemote = ({ url }: Pick<Index, 'url'>): boolean => /^https?:/i.test(url)

/** A login stays only if it consists of variables that the task gets. What is left of a URL that a space has cut is dropped. */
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

function parseTomlIndexes(text: string): Index[] {
  if (!/index|find-links|poetry\.source/.test(text)) return []
  // The error does not quote the line, which may have a password.
  const table: Table = parseToml(text, ({ line }) => invalidInput(`line ${line}`, '…', 'valid TOML'))
  const { uv = table, poetry }: Table = Object(table['tool'])
  const listTables = (value: unknown): Table[] => [value ?? []].flat().map(Object)
  return [
    ...listTables(Object(uv).index).flatMap((one) =>
      parseUrls(one['default'] ? 'default' : 'extra', one['url'], one['name']),
    ),
    ...listTables(Object(poetry).source).flatMap((one) => parseUrls('extra', one['url'], one['name'])),
    ...listTables([uv, Object(uv).pip]).flatMap((one) =>
      Object.entries(KINDS).flatMap(([key, kind]) => parseUrls(kind, one[key])),
    ),
  ]
}
