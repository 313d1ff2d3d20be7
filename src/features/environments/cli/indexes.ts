/** Reads the package indexes that pip, uv and Poetry use at home. */

import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { checkLimit, LIMITS, type PythonEnvironment, tryOrUndefined } from '../../../base/index.ts'
import type { CliIo } from '../../../cli/index.ts'
import { dropCredentials } from '../core/credentials.ts'
import { readSmallText } from './command-words.ts'

type Index = NonNullable<PythonEnvironment['indexes']>[number]
type Table = Readonly<Record<string, unknown>>

const KINDS = {
  'index-url': 'default',
  i: 'default',
  'extra-index-url': 'extra',
  'find-links': 'links',
  f: 'links',
} as const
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

/** Only the first default index counts. @param folders where the project's files are. @throws CodedError `limit.exceeded` */
export async function readIndexes(
  { env }: Pick<CliIo, 'env'>,
  prefix: string,
  folders: readonly string[],
): Promise<Pick<PythonEnvironment, 'indexes' | 'linkFolders'>> {
  const home = env['HOME'] ?? homedir()
  const config = env['XDG_CONFIG_HOME'] || join(home, '.config')
  const own = [...new Set(folders)]
  const ofPip = [
    ...listRequirementFiles(own),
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
      if (isRemote(one)) return { ...one, url: dropCredentials(one.url) }
      const path = one.url.replace(/^file:(\/\/)?/, '').replace(/^~(?=\/)/, () => home)
      const url = bases.map((base) => resolve(base, path)).find((folder) => existsSync(folder))
      return url === undefined ? [] : { ...one, url }
    })
  const readToml = async (path: string): Promise<Index[]> =>
    locate(await parseToml(readSmallText(path)), [dirname(path)])
  const all = [
    ...Object.entries(VARIABLES).flatMap(([name, kind]) => locate(parseUrls(kind, env[name]), own)),
    ...(await Promise.all(ofUv.map(readToml))).flat(),
    ...ofPip.flatMap((path) => locate(parsePipOptions(readSmallText(path)), [dirname(path), ...own])),
  ]
  const unique = all.filter(
    (one, at) =>
      at ===
      all.findIndex(({ url, kind }) => url === one.url || (kind === 'default' && one.kind === 'default')),
  )
  checkLimit('the number of package indexes', unique.length, LIMITS.environmentIndexesMax)
  const linkFolders = unique.flatMap((one) => (isRemote(one) ? [] : one.url))
  return { indexes: unique.filter(isRemote), ...(linkFolders.length > 0 && { linkFolders }) }
}

const isRemote = ({ url }: Index): boolean => /^https?:/.test(url)

/** Each `requirements.txt`, and the files that it includes with `-r` or `-c`. */
function listRequirementFiles(folders: readonly string[]): string[] {
  const files = new Set(folders.map((one) => join(one, 'requirements.txt')))
  // A set's iterator also visits what is added meanwhile.
  for (const file of files) {
    const lines = readSmallText(file).matchAll(
      /^\uFEFF?[ \t]*(?:-[rc]|--requirement|--constraint)[ \t=]*(\S+)/gm,
    )
    for (const [, path = ''] of lines) files.add(resolve(dirname(file), path))
    checkLimit('the number of requirements files', files.size, LIMITS.requirementFilesMax)
  }
  return [...files]
}

/** Only `--find-links` may name a folder. */
const parseUrls = (kind: Index['kind'], value: unknown, name?: unknown): Index[] =>
  Array.from(
    `${[value ?? []].flat().join(' ')}`.matchAll(
      kind === 'links' ? /(?:([\w.-]+)=)?([^\s,]+)/g : /(?:([\w.-]+)=)?(https?:\/\/[^\s,]+)/g,
    ),
    ([, own, url = '']) => {
      const given = own ?? name
      return { kind, url, ...(typeof given === 'string' && /^[\w.-]{1,100}$/.test(given) && { name: given }) }
    },
  )

/** Reads `--index-url URL` of a requirements file, and `index-url = URL` of `pip.conf`, whose values go on in indented lines. */
const parsePipOptions = (text: string): Index[] =>
  [
    ...text
      .replace(/(^|\s)[#;].*/g, '')
      .matchAll(
        /^\uFEFF?-{0,2}(index[-_]url|extra[-_]index[-_]url|find[-_]links|(?<=-)[if])\b[ \t=:]*(.*(?:\r?\n[ \t]+\S.*)*)/gm,
      ),
  ].flatMap(([, key = '', value]) => parseUrls(KINDS[key.replaceAll('_', '-') as keyof typeof KINDS], value))

async function parseToml(text: string): Promise<Index[]> {
  if (!/index|find-links|poetry\.source/.test(text)) return []
  const { parse } = await import('smol-toml')
  const table: Table = tryOrUndefined(() => parse(text)) ?? {}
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
