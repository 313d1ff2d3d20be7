/** Renders the rows of a plan: as the question, the lists of `--dry-run`, notices and hints. */

import {
  formatFirstFew,
  formatSize,
  isAtOrBelow,
  LIMITS,
  type Notice,
  notice,
  quoteForShell,
} from '../../../base/index.ts'
import type { InputFacts, InputRow } from './plan.ts'
import { findFunctionName } from './variables.ts'

type Place = Pick<InputFacts, 'folder' | 'cwd' | 'home'>

/** A path as its user would type it. */
export function formatPath(path: string, { folder, cwd, home }: Place): string {
  if (path.startsWith('/')) return isAtOrBelow(path, home) ? `~${path.slice(home.length)}` : path
  const [from, to] = [cwd.slice(folder.length).split('/').filter(Boolean), path.split('/')]
  const shared = from.findIndex((name, at) => name !== to[at])
  const at = shared < 0 ? from.length : shared
  return [...from.slice(at).map(() => '..'), ...to.slice(at)].join('/') || '.'
}

function formatName({ kind, name }: InputRow, place: Place): string {
  if (kind === 'login') return `the ${name}`
  if (kind !== 'variable') return formatPath(name, place)
  return findFunctionName(name) ? `the function ${findFunctionName(name)}` : `$${name}`
}

function formatRowSize({ found }: InputRow): string {
  if (found === undefined || found.refusal !== undefined) return ''
  if (found.type === 'absent') return 'not there yet'
  if (found.holds === 'links' && found.files === 0) return 'links'
  return `${found.isPartial ? 'over ' : ''}${formatSize(found.bytes)}`
}

function describeWay({ found, way, offer }: InputRow): string {
  const chosen = way === 'stays' ? offer : way
  if (found?.type === 'absent') return 'results'
  return chosen === 'dataset' ? 'data set' : chosen
}

function describeReason({ kind, namedBy, found }: InputRow, place: Place): string {
  const by = namedBy && (namedBy.startsWith('/') ? formatPath(namedBy, place) : namedBy)
  if (kind === 'repository') return 'the git repository around this folder'
  if (found?.holds === 'objects') return 'compiled here'
  if (found?.hasResults) return 'has results of tasks'
  if (by) return `named in ${by}`
  return kind === 'variable' ? 'exported' : kind === 'link' ? 'a link' : 'git ignores it'
}

/** A link says where it leads, because that is what leaves. */
const formatSubject = (row: InputRow, place: Place): string =>
  formatName(row, place) + (row.found?.target ? ` -> ${formatPath(row.found.target, place)}` : '')

/** What would leave from outside the project comes first, then the rest of what is selected, and the largest first in each. */
export function orderQuestion(rows: readonly InputRow[]): InputRow[] {
  const rank = ({ kind, isPreselected }: InputRow): number =>
    isPreselected ? (kind === 'ignored' ? 1 : 0) : 2
  return rows.toSorted((a, b) => rank(a) - rank(b) || (b.found?.bytes ?? 0) - (a.found?.bytes ?? 0))
}

/** Nothing from outside the project is selected unseen. */
export function renderQuestion(
  rows: readonly InputRow[],
  selected: ReadonlySet<InputRow>,
  place: Place,
  { columns, showsAll }: { readonly columns: number; readonly showsAll: boolean },
): string[] {
  const isShown = (row: InputRow, at: number): boolean =>
    showsAll || at < LIMITS.inputCrowdMax || (selected.has(row) && row.kind !== 'ignored')
  const cells = rows.flatMap((row, at) =>
    isShown(row, at)
      ? {
          mark: `${at + 1}`.padStart(`${rows.length}`.length + 1) + (selected.has(row) ? ' [x]' : ' [ ]'),
          name: formatSubject(row, place),
          size: formatRowSize(row),
          way: describeWay(row),
          reason: describeReason(row, place),
        }
      : [],
  )
  const widest = (key: 'name' | 'size' | 'way'): number => Math.max(...cells.map((one) => one[key].length))
  const nameWidth = Math.min(widest('name'), Math.floor(columns * 0.4))
  const [sizeWidth, wayWidth] = [widest('size'), widest('way')]
  const lines = cells.flatMap(({ mark, name, size, way, reason }) => {
    // A path is never cut, because its end or its middle may be what matters.
    const isLong = name.length > nameWidth
    const start = isLong ? ' '.repeat(mark.length + 1 + nameWidth) : `${mark} ${name.padEnd(nameWidth)}`
    const line = `${start}  ${size.padStart(sizeWidth)}  ${way.padEnd(wayWidth)}  ${reason}`
    return [
      ...(isLong ? [`${mark} ${name}`] : []),
      line.length < columns ? line : `${line.slice(0, columns - 2)}…`,
    ]
  })
  const hidden = rows.filter((row, at) => !isShown(row, at))
  const chosen = hidden.filter((row) => selected.has(row))
  const bytes = formatSize(chosen.reduce((sum, { found }) => sum + (found?.bytes ?? 0), 0))
  const which = chosen.length === 0 ? 'none selected' : `${chosen.length} selected (${bytes})`
  return hidden.length === 0
    ? lines
    : [...lines, `  and ${hidden.length} more, ${which}; type "list" to see them`]
}

/** Reads an answer such as `2 5-7`. @returns the positions from 0, or nothing if it has another form. */
export function parseRowNumbers(text: string, count: number): number[] | undefined {
  const ranges = text
    .replace(/\s*[-–]\s*/g, '-')
    .split(/[\s,;]+/)
    .filter(Boolean)
    .map((part) => /^(\d+)(?:-(\d+))?$/.exec(part))
    .map((found) => [Number(found?.[1]), Number(found?.[2] ?? found?.[1])] as const)
  if (!ranges.every(([first, last]) => first >= 1 && first <= last && last <= count)) return undefined
  return [
    ...new Set(
      ranges.flatMap(([first, last]) => Array.from({ length: last - first + 1 }, (_, at) => first + at - 1)),
    ),
  ]
}

/** The sections of `--dry-run`. The values of variables are never shown. */
export function renderPlan(rows: readonly InputRow[], place: Place): [title: string, lines: string[]][] {
  const describe = (row: InputRow): string => {
    const reason = row.question === undefined ? row.cause : describeReason(row, place)
    const about = [formatRowSize(row), row.way === 'stays' ? '' : describeWay(row), reason].filter(Boolean)
    return `${formatSubject(row, place)} (${about.join('; ')})`
  }
  const list = (has: (row: InputRow) => boolean): string[] => {
    const { plain = [], others = [] } = Object.groupBy(rows.filter(has), ({ kind, namedBy }) =>
      kind === 'variable' && namedBy === undefined ? 'plain' : 'others',
    )
    return [
      ...others.map(describe),
      ...(plain[0] ? [plain.map((row) => formatName(row, place)).join(', ')] : []),
    ]
  }
  return [
    ['Beyond what git would commit', list(({ way }) => way !== 'stays')],
    [
      'Stays here until you are asked at a terminal, or pass `--inputs all`',
      list((row) => row.isOpen && row.isPreselected),
    ],
    ['Stays here', list((row) => row.way === 'stays' && !(row.isOpen && row.isPreselected))],
  ]
}

/** Whether the notices of the plan speak of this row, or the user has decided about it. */
export const isAccountedFor = (row: InputRow): boolean => !row.isOpen || isMissed(row)

const isMissed = ({ way, namedBy, isPreselected }: InputRow): boolean =>
  way === 'stays' && namedBy !== undefined && isPreselected

/** @param untrusted the workers for which the task goes without, or which it cannot use. */
export function listPlanNotices(
  rows: readonly InputRow[],
  facts: InputFacts,
  untrusted: readonly string[],
): Notice[] {
  if (facts.level === 'git') return []
  const name = (some: readonly InputRow[]): string[] => some.map((row) => formatName(row, facts))
  const missed = rows.filter(isMissed)
  const [node] = untrusted
  const trust = node && `\`populi guests trust ${quoteForShell([node])}\``
  const going = rows.filter(({ way, kind }) => way !== 'stays' && kind !== 'repository')
  const refused = rows.filter(
    ({ question, namedBy, found }) =>
      question === undefined && namedBy !== undefined && found?.holds !== 'objects',
  )
  return [
    ...notice('inputs.undecided', { names: name(missed.filter(({ isOpen }) => isOpen)) }),
    ...Array.from(
      Map.groupBy(refused, ({ cause }) => cause),
      ([cause, some]) => notice('inputs.stay', { names: name(some), cause }),
    ).flat(),
    ...(facts.isForUntrusted
      ? notice('inputs.stay', {
          names: name(missed),
          cause: `this machine does not trust ${node}; ${trust} changes that`,
        })
      : notice('inputs.worker_unused', {
          nodes: node && formatFirstFew(untrusted),
          names: name(going.toSorted((a, b) => Number(!a.namedBy) - Number(!b.namedBy))),
          trust,
        })),
  ]
}

/** Explains a failure by a row that stays, and that the command's error names. */
export function findPlanHint(rows: readonly InputRow[], place: Place, errors: string): string | undefined {
  const words = errors.split(/[^\p{L}\p{N}_./-]+/u).map((word) => word.replace(/\.$/, ''))
  const [, module] = /No module named '([\w.]+)'|cannot import name/.exec(errors) ?? []
  const isNamed = ({ kind, name }: InputRow): boolean => {
    if (kind === 'repository') return words.some((word) => word.startsWith('../') || word === name)
    if (kind === 'variable')
      return words.includes(findFunctionName(name) ?? name) || (name === 'PYTHONPATH' && module !== undefined)
    if (kind === 'login') return /\b401\b|api.key|gated repo/i.test(errors)
    const last = name.slice(name.lastIndexOf('/') + 1)
    const spellings =
      kind === 'outside' ? [name.slice(1), formatPath(name, place).slice(2), `../${last}`] : [name]
    return (
      last === `${module?.split('.').at(-1)}.py` ||
      words.some((word) => spellings.some((one) => `/${word}/`.includes(`/${one}/`)))
    )
  }
  const missed = rows.filter((row) => row.way === 'stays' && row.found?.type !== 'absent' && isNamed(row))
  const row = missed.find(({ kind }) => kind !== 'repository') ?? missed[0]
  if (row === undefined) return undefined
  const name = formatName(row, place)
  if (row.question === undefined)
    return `${name} stays here, because ${row.cause}${row.kind === 'variable' && !findFunctionName(row.name) ? `; \`--env ${row.name}\` passes it` : ''}`
  const own =
    row.offer === 'secret' && row.kind === 'variable'
      ? `--env ${row.name}`
      : row.found && `--with ${formatOption(name)}`
  const usual =
    row.isPreselected && (row.isOpen || row.question === 'machine') ? '--inputs all' : '--inputs ask'
  const isAlone = missed.length === 1 && row.offer !== 'dataset'
  return `${name} stays here; \`${(isAlone && own) || usual}\` passes it`
}

/** Quotes would keep the shell from expanding the tilde. */
const formatOption = (path: string): string =>
  path.startsWith('~/') ? `~/${quoteForShell([path.slice(2)])}` : quoteForShell([path])
