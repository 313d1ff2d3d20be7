/** Reads the package indexes that pip, uv and Poetry use at home. */

import { homedir } from 'node:os'
import { join } from 'node:path'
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
): Promise<Index[]> {
  const home = env['HOME'] ?? homedir()
  const config = env['XDG_CONFIG_HOME'] || join(home, '.config')
  const own = [...new Set(folders)]
  const ofPip = [
    ...own.map((one) => join(one, 'requirements.txt')),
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
  const all = [
    ...Object.entries(VARIABLES).flatMap(([name, kind]) => parseUrls(kind, env[name])),
    ...(await Promise.all(ofUv.map((path) => parseToml(readSmallText(path))))).flat(),
    ...ofPip.flatMap((path) => parsePipOptions(readSmallText(path))),
  ].map((one) => ({ ...one, url: dropCredentials(one.url) }))
  const unique = all.filter(
    (one, at) =>
      at ===
      all.findIndex(({ url, kind }) => url === one.url || (kind === 'default' && one.kind === 'default')),
  )
  checkLimit('the number of package indexes', unique.length, LIMITS.environmentIndexesMax)
  return unique
}

/** A folder of this machine is of no use to a worker. */
const parseUrls = (kind: Index['kind'], value: unknown, name?: unknown): Index[] =>
  Array.from(
    `${[value ?? []].flat().join(' ')}`.matchAll(/(?:([\w.-]+)=)?(https?:\/\/[^\s,]+)/g),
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
