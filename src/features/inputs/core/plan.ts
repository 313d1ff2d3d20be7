/** Decides what goes with a task beyond the files that git would commit, and where its results may land (ADR 0144). */

import { findPathWords, isAtOrBelow, LIMITS, PROJECT_TOOLS, resolvePathWord } from '../../../base/index.ts'
import type { FoundPath, Survey } from '../../files/spec.ts'
import { findFunctionName, type VariableKind } from './variables.ts'

/** `project` is the answer "yes" to the question of the machine. `all` also takes the usual answer to that of the project. */
export const INPUT_LEVELS = ['git', 'project', 'all'] as const
export type InputLevel = (typeof INPUT_LEVELS)[number]

export const WAYS = ['upload', 'dataset', 'variable', 'secret', 'stays'] as const
export type Way = (typeof WAYS)[number]

/** The packages that read a login or settings from the home folder, under the names by which they are imported or installed. */
export const LOGIN_PACKAGES = {
  hub: 'huggingface_hub huggingface-hub transformers datasets diffusers peft trl timm sentence_transformers sentence-transformers vllm'.split(
    ' ',
  ),
  wandb: ['wandb'],
  accelerate: ['accelerate'],
} as const

export interface ShellVariable {
  readonly name: string
  readonly value: string
  readonly kind: Exclude<VariableKind, 'machine'>
}

export interface InputFacts {
  /** Absent while nobody has answered the question of the machine. */
  readonly level: InputLevel | undefined
  /** The answers for this project, by the keys of their rows. */
  readonly answers: Readonly<Record<string, Way>>
  /** The task is for a worker that this machine does not trust. */
  readonly isForUntrusted: boolean
  /** The uploaded folder, the working folder and the home folder. */
  readonly folder: string
  readonly cwd: string
  readonly home: string
  /** The git repository, if it is more than the working folder. */
  readonly repository: string | undefined
  /** The paths in the folder that options name, so that no data set may cover them. */
  readonly claimed: readonly string[]
  /** The folders outside that options send as data sets. */
  readonly datasets?: readonly string[]
  readonly survey: Pick<Survey, 'paths' | 'terms' | 'ownPaths'>
  readonly variables: readonly ShellVariable[]
  readonly logins: readonly { readonly name: string; readonly packages: readonly string[] }[]
}

interface Candidate {
  readonly kind: 'repository' | 'own_path' | FoundPath['kind'] | 'variable' | 'login'
  /** A path as in `FoundPath`, or the name of a variable or login. */
  readonly name: string
  readonly found?: FoundPath
  readonly namedBy: string | undefined
  /** Which question allows it. Without one it stays, and `cause` says why. */
  readonly question: 'machine' | 'project' | undefined
  readonly cause?: string | undefined
  /** How it goes if it is allowed. */
  readonly offer: Way
  readonly isPreselected: boolean
  /** The value of a variable, without the entries of a list that stay. */
  readonly value?: string
}

export interface InputRow extends Candidate {
  /** An answer holds only while a link leads to the same place. */
  readonly key: string
  readonly way: Way
  /** It stays because its question has no answer. */
  readonly isOpen: boolean
}

export function planInputs(facts: InputFacts): InputRow[] {
  const { repository, survey, logins } = facts
  const decide = (candidate: Candidate): InputRow => decideRow(candidate, facts)
  const small = selectSmall(survey.paths)
  const paths = includeInnerPaths(survey.paths.map((one) => decide(judgePath(one, small.has(one), facts))))
  const used = logins.flatMap(({ name, packages }): Candidate[] => {
    const namedBy = packages.map((one) => findTerm(survey, one)).find(Boolean)
    return namedBy ? [{ kind: 'login', name, namedBy, ...ASKED_SECRET }] : []
  })
  const whole = { kind: 'repository', namedBy: undefined, question: 'machine', offer: 'upload' } as const
  return [
    ...(repository === undefined ? [] : [decide({ ...whole, name: repository, isPreselected: true })]),
    ...paths,
    // With an answer, the folder is mounted at its own path.
    ...(facts.level === undefined ? survey.ownPaths : []).map(({ path, namedBy }) =>
      decide({ ...whole, kind: 'own_path', name: path, namedBy, isPreselected: true }),
    ),
    ...used.map(decide),
    ...planVariables(facts, paths),
  ]
}

type PathWay = Pick<InputRow, 'name' | 'way'>

/** @param paths how the paths outside the folder go, because a variable that names one goes only with it. */
export const planVariables = (facts: InputFacts, paths: readonly PathWay[]): InputRow[] =>
  facts.variables
    .filter(({ name, kind }) => kind !== 'ambiguous' || findTerm(facts.survey, name) !== undefined)
    .map((one) => decideRow(judgeVariable(one, paths, facts), facts))

/** An outside path needs no answer if a folder that goes has it. */
function includeInnerPaths(rows: readonly InputRow[]): InputRow[] {
  const locate = ({ found, name }: InputRow): string => found?.target ?? name
  const going = rows.filter(
    ({ kind, way, found }) => kind === 'outside' && way !== 'stays' && found?.type === 'folder',
  )
  const has = (outer: InputRow, row: InputRow): boolean =>
    isAtOrBelow(row.name, outer.name) &&
    isAtOrBelow(locate(row), locate(outer)) &&
    (row.offer === 'upload' || outer.way === 'dataset')
  return rows.map((row) =>
    row.isOpen && row.isPreselected && going.some((outer) => has(outer, row))
      ? { ...row, way: row.offer, isOpen: false }
      : row,
  )
}

const ASKED_SECRET = { question: 'project', offer: 'secret', isPreselected: true } as const

function decideRow(candidate: Candidate, facts: InputFacts): InputRow {
  const { level, answers, isForUntrusted } = facts
  const { kind, name, found, question, offer, isPreselected } = candidate
  const key = [kind, name, found?.target ?? []].flat().join('\0')
  const row = (way: Way, isOpen = false): InputRow => ({ ...candidate, key, way, isOpen })
  if (question === undefined || level === 'git' || isForUntrusted) return row('stays')
  if (level === undefined) return row('stays', true)
  const answer = Object.hasOwn(answers, key) ? answers[key] : undefined
  // A decided folder is no longer measured, so its way is part of the answer.
  if (answer === 'stays' || (answer === 'upload' && offer === 'dataset' && found?.holds !== 'links'))
    return row(answer)
  if (answer === 'dataset' && found !== undefined && mayBeDataset(found, facts)) return row(answer)
  if (answer !== undefined || question === 'machine') return row(offer)
  return level === 'all' ? row(isPreselected ? offer : 'stays') : row('stays', true)
}

/** The smallest come first, until they are as large together as the paths of a command may be. */
function selectSmall(paths: readonly FoundPath[]): Set<FoundPath> {
  const left = { bytes: LIMITS.namedInputBytesMax, files: 4 * LIMITS.smallInputFilesMax }
  const fitting = paths
    .filter(({ isPartial, bytes }) => !isPartial && bytes <= LIMITS.smallInputBytesMax)
    .toSorted((one, other) => one.bytes - other.bytes)
  return new Set(
    fitting.filter(({ bytes, files }) => {
      if (bytes > left.bytes || files > left.files) return false
      left.bytes -= bytes
      left.files -= files
      return true
    }),
  )
}

function judgePath(found: FoundPath, isSmall: boolean, facts: InputFacts): Candidate {
  const { kind, path, type, holds, namedBy, refusal, isTyped, hasResults } = found
  const common = { kind, name: path, found, namedBy }
  const cause = refusal ?? (holds === 'objects' && !namedBy ? 'it is compiled for this machine' : undefined)
  if (cause !== undefined)
    return { ...common, question: undefined, cause, offer: 'stays', isPreselected: false }
  if (kind === 'ignored' && PROJECT_TOOLS.envFiles.test(path) && type === 'file')
    return { ...common, question: 'project', offer: 'upload', isPreselected: true }
  if (kind === 'ignored' && PROJECT_TOOLS.credentialFiles.test(path) && type === 'file')
    return { ...common, question: 'project', offer: 'upload', isPreselected: namedBy !== undefined }
  if (facts.datasets?.includes(path) && mayBeDataset(found, facts))
    return { ...common, question: 'machine', offer: 'dataset', isPreselected: true }
  // A training replaces its checkpoints, and the files of a data set are read-only.
  const isData = holds === 'links' || (!isSmall && holds !== 'checkpoints')
  // A cloned project chooses its links and the words of its files, so it must not choose what leaves from outside.
  const isOwn = holds !== 'links' && (kind === 'ignored' || (kind === 'outside' && isTyped === true))
  return {
    ...common,
    question: isSmall && isOwn && holds !== 'objects' ? 'machine' : 'project',
    offer: isData && mayBeDataset(found, facts) ? 'dataset' : 'upload',
    isPreselected: holds !== 'objects' && (isSmall || (namedBy !== undefined && hasResults !== true)),
  }
}

/** A data set has all of its folder, and hides what the copy has there. */
const mayBeDataset = ({ path, type, hasExcluded }: FoundPath, { claimed }: InputFacts): boolean =>
  type === 'folder' && !path.includes(':') && !hasExcluded && !claimed.some((one) => isAtOrBelow(one, path))

const findTerm = ({ terms }: InputFacts['survey'], term: string): string | undefined =>
  Object.hasOwn(terms, term) ? terms[term] : undefined

/** The word by which a script uses it. */
export const spellVariable = (name: string): string => findFunctionName(name)?.replace(/^.*:/, '') ?? name

/** A package reads the variables that begin with its name, such as `WANDB_MODE`, although the project never spells them. */
export function listVariableTerms(name: string): string[] {
  const [first = '', second] = name.toLowerCase().split('_')
  if (first === 'hf' || name.startsWith('HUGGING'))
    return [name, 'transformers', 'huggingface_hub', 'diffusers', 'timm']
  if (first === 'aws') return [name, 'boto3', 's3fs', 's3']
  return second !== undefined && TRACKERS.has(first) ? [name, first] : [spellVariable(name)]
}

const TRACKERS = new Set(
  'wandb mlflow comet neptune clearml swanlab kaggle openai accelerate keras'.split(' '),
)

/** Libraries find their data through such variables, as nnU-Net does through `nnUNet_raw`. */
export const isReadByLibraries = (name: string): boolean =>
  /^(PYTHONPATH|BASH_ENV)$/.test(name) ||
  /DATA|_RAW|PREPROCESSED|RESULT|CHECKPOINT|CKPT|WEIGHTS|OUTPUT|_CONFIG_FILE/i.test(name)

function judgeVariable(
  { name, value, kind }: ShellVariable,
  paths: readonly PathWay[],
  { survey, folder, cwd, home }: InputFacts,
): Candidate {
  const namedBy = listVariableTerms(name)
    .map((term) => findTerm(survey, term))
    .find(Boolean)
  const common = { kind: 'variable', name, namedBy, value } as const
  const stays = (cause: string): Candidate => ({
    ...common,
    ...{ question: undefined, cause, offer: 'stays', isPreselected: false },
  })
  if (kind === 'localhost') return stays('it has an address of this machine')
  if (kind === 'token' && findFunctionName(name))
    return stays('it seems to contain a token or password; define it in a script of the project')
  if (kind === 'token') return namedBy ? { ...common, ...ASKED_SECRET } : stays('it looks like a token')
  const isUsed = findTerm(survey, name) !== undefined || isReadByLibraries(name)
  // The survey has followed the paths of a used variable. One without a row is not here, so it is meant for the worker.
  const travels = (path: string): boolean => {
    const rows = paths.filter((row) => isAtOrBelow(path, row.name))
    return (
      isAtOrBelow(path, folder) || rows.some(({ way }) => way !== 'stays') || (isUsed && rows.length === 0)
    )
  }
  const keeps = (text: string): boolean =>
    // The paths in a function have rows of their own.
    findFunctionName(name) !== undefined ||
    findPathWords(text).every(({ word }) => travels(resolvePathWord(word, { cwd, home })))
  const kept = name.endsWith('PATH') ? value.split(':').filter(keeps).join(':') : keeps(value) ? value : ''
  if (kept === '' && value !== '') return { ...stays('it has a path that stays here'), namedBy: undefined }
  const isPythons = name === 'PYTHONPATH' ? 'Python' : undefined
  return {
    ...common,
    namedBy: namedBy ?? isPythons,
    value: kept,
    question: kind === 'ambiguous' ? 'project' : 'machine',
    offer: 'variable',
    isPreselected: true,
  }
}

/** The paths that go, without those that another one has in it. Each says whether it or one of those needs a mount. */
export function listTravellingPaths(
  rows: readonly InputRow[],
): (InputRow & { readonly needsMount: boolean })[] {
  const going = rows.filter(({ found, way }) => found !== undefined && way !== 'stays')
  const byName = new Map(going.map((row) => [row.name, row]))
  // An upload does not follow the links in it, and a data set may lie in it.
  const findOuter = (row: InputRow): InputRow | undefined =>
    Array.from(row.name.matchAll(/(?<=.)\//g), ({ index }) => byName.get(row.name.slice(0, index))).find(
      (outer) => outer && (outer.way === 'dataset' || (row.kind !== 'link' && row.way === 'upload')),
    )
  const mounted = new Set(going.flatMap((row) => (row.found?.needsMount ? (findOuter(row) ?? row) : [])))
  return going.flatMap((row) => (findOuter(row) ? [] : { ...row, needsMount: mounted.has(row) }))
}
