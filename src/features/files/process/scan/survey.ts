/** Finds what a command could need beyond the files that git would commit. It decides nothing (ADR 0144). */

import { existsSync, lstatSync, realpathSync, statSync } from 'node:fs'
import { basename, dirname, join, relative, resolve } from 'node:path'
import {
  isAtOrBelow,
  LIMITS,
  PROJECT_TOOLS,
  resolvePathWord,
  tryOrUndefined,
} from '../../../../base/index.ts'
import { decodeText } from '../../../../node/text-files/index.ts'
import { listBuildFolders, readEnds } from '../../../../os/index.ts'
import {
  ancestorFoldersOf,
  findOutsideRefusal,
  groupCrowds,
  isAboutProject,
  isDataList,
  isMachineSpecificFolder,
  isUsersOwnPlace,
  type Mentions,
  mayBeScript,
  mayMention,
  mentionsName,
  readListMentions,
  readMentions,
} from '../../core/index.ts'
import type { FoundPath, Survey, SurveyRequest } from '../../spec.ts'
import type { EarlierResults } from './earlier-results.ts'
import type { GitView } from './git-view.ts'
import { NamedInputs } from './named-inputs.ts'
import { measurePath, type PathContents } from './path-contents.ts'
import { scanFolder } from './scan.ts'

/** A word of the command, a variable or a file. */
interface Source extends Mentions {
  readonly name: string
  /** The absolute path, if it is a file. */
  readonly place?: string
  /** The command has it, or names it. */
  readonly isNear: boolean
  readonly isTyped?: boolean
}

/** Parses a file again only after it has changed. */
export class MentionCache {
  private readonly known = new Map<string, Mentions & { readonly stamp: string; readonly bytes: number }>()
  private bytes = 0

  read(place: string): (Mentions & { readonly bytes: number }) | undefined {
    const stats = tryOrUndefined(() => statSync(place))
    const isUsual = mayMention(place)
    if (stats?.isFile() !== true || (!isUsual && stats.size > LIMITS.inspectedScriptBytesMax))
      return undefined
    const [stamp, before] = [`${stats.size} ${stats.ctimeMs} ${stats.ino}`, this.known.get(place)]
    if (before?.stamp === stamp && Date.now() - stats.ctimeMs > LIMITS.folderFreshMs) return before
    const bytesMax = isDataList(place) ? LIMITS.surveyedListBytesMax : LIMITS.inspectedScriptBytesMax
    const bytes = tryOrUndefined(() => readEnds(place, stats.size, bytesMax)) ?? Buffer.alloc(0)
    if (!isUsual && bytes.includes(0)) return undefined
    const text = tryOrUndefined(() => decodeText(place, bytes)) ?? bytes.toString()
    // The cut in a large file may split a path.
    const { words, ...rest } = readMentions(place, bytes.length < stats.size ? withoutMiddleLine(text) : text)
    // The words of a text or a table say nothing about files.
    const found = {
      words: isDataList(place) ? new Set<string>() : words,
      ...rest,
      stamp,
      bytes: bytes.length,
    }
    if (this.bytes > 2 * LIMITS.surveyedBytesMax) this.known.clear()
    this.bytes = (this.known.size === 0 ? 0 : this.bytes - (before?.bytes ?? 0)) + bytes.length
    this.known.set(place, found)
    return found
  }
}

function withoutMiddleLine(text: string): string {
  const middle = text.length / 2
  return text.slice(0, text.lastIndexOf('\n', middle - 1) + 1) + text.slice(text.indexOf('\n', middle) + 1)
}

interface Parts {
  readonly git: GitView
  readonly results: EarlierResults
  readonly mentions: MentionCache
  readonly dataDir: string
  /** The paths in the folder that are words of the command. */
  readonly named: readonly string[]
}

export class FolderSurvey {
  private readonly request: SurveyRequest
  private readonly parts: Parts
  private readonly start: string
  private readonly sources = new Map<string, Source>()
  private readonly found = new Map<string, FoundPath>()
  private readonly decided: ReadonlySet<string>
  private bytesLeft: number = LIMITS.surveyedBytesMax
  private readonly untilMs: number
  private readonly ownPaths = new Map<string, Survey['ownPaths'][number]>()
  /** By found path in the folder: the first of the paths that it stands for. */
  private readonly examples = new Map<string, string>()

  constructor(request: SurveyRequest, parts: Parts) {
    this.request = request
    this.parts = parts
    this.start = join(request.folder, request.inside)
    this.decided = new Set(request.decided)
    this.untilMs = performance.now() + (request.isThorough ? LIMITS.inputMeasuringMsMax : 0)
  }

  run(): Omit<Survey, 'untrusted'> {
    const { folder, inside, terms } = this.request
    const { files, ignored, links, excludes } = this.list()
    if (inside !== '' && ignored.some((path) => isAtOrBelow(inside, path)))
      return { paths: [], terms: {}, ownPaths: [], isStartIgnored: true }
    this.readCommand()
    this.readNamedFiles([files, ignored].flat())
    for (const path of selectReadable(files.filter(mayMention), inside))
      this.readFile(join(folder, path), false)
    const isFolderOfTask = (path: string): boolean => isAtOrBelow(inside, path)
    for (const [path, crowd] of groupCrowds([...ignored, ...links], (one) => !isFolderOfTask(one)))
      this.addInside(path, crowd, crowd.some(excludes))
    this.readVariables()
    // A file outside, such as the description of a data set, may name further paths. The iterator visits what is added meanwhile.
    for (const source of this.sources.values()) this.followPaths(source)
    const mentioned = terms.flatMap((term) => {
      const source = this.findSource(({ words }) => words.has(term))
      return source ? [[term, source.name] as const] : []
    })
    return {
      paths: Array.from(this.found.values(), (found) => this.addMention(found)),
      terms: Object.fromEntries(mentioned),
      ownPaths: [...this.ownPaths.values()].slice(0, LIMITS.inputCrowdMax),
    }
  }

  private list(): Record<'files' | 'ignored' | 'links', string[]> & { excludes: (path: string) => boolean } {
    const { folder, also, keep } = this.request
    const [files, ignored, links, excluding] = [[], [], [], new Set()] as [
      string[],
      string[],
      string[],
      Set<string>,
    ]
    const builds = listBuildFolders(folder).map(({ path }) => path)
    scanFolder(folder, [], {
      ...this.parts,
      alsoIfThere: also,
      keep: [...keep, ...builds, PROJECT_TOOLS.scratchFolder],
      named: new NamedInputs(folder, this.parts.named),
      listener: {
        onFile: (path) => void (mayBeScript(path) && files.push(path)),
        onLink: (path) => void links.push(path),
        onIgnored: (path, mayExclude) => {
          if (!PROJECT_TOOLS.neverInputs.test(path)) ignored.push(path)
          if (mayExclude) excluding.add(path)
        },
      },
    })
    return { files, ignored, links, excludes: (path) => excluding.has(path) }
  }

  private readCommand(): void {
    const { command, folder, lines } = this.request
    const all = command.map((word) => readMentions('', word))
    const words = new Set(all.flatMap((one) => [...one.words]))
    const paths = all.flatMap((one) => one.paths)
    this.sources.set('', { name: 'the command', words, paths, isNear: true, isTyped: true })
    if (lines)
      this.sources.set('-', { ...readListMentions(lines), name: 'the list', isNear: true, isTyped: true })
    const names = command.flatMap((word) => [word, ...word.split(/[\s;&|"'=]+/)])
    for (const name of new Set(names.flatMap((one) => [one, `${one.replaceAll('.', '/')}.py`]))) {
      const place = resolve(this.start, name)
      if (mayMention(name) && isAtOrBelow(place, folder)) this.readFile(place, true)
    }
  }

  /** Reads the files that the command names, and those that these name, whatever their extension and folder. Environments are not listed. */
  private readNamedFiles(paths: readonly string[]): void {
    const { folder, inside } = this.request
    const words = new Set(inside.split('/'))
    const isNamed = (path: string): boolean =>
      words.has(path.slice(path.lastIndexOf('/') + 1)) && path.split('/').every((name) => words.has(name))
    let [followed, left]: [number, number] = [0, LIMITS.surveyedNamedFilesMax]
    while (followed < this.sources.size && left > 0) {
      for (const { place = '', ...source } of [...this.sources.values()].slice(followed))
        if (!place.endsWith('.json')) for (const word of source.words) words.add(word)
      followed = this.sources.size
      const named = paths.filter((path) => isNamed(path) && !this.sources.has(join(folder, path)))
      for (const path of named.filter(mayBeScript).slice(0, left))
        this.readFile(join(folder, path), this.sources.get('')?.words.has(basename(path)) === true)
      left -= this.sources.size - followed
    }
  }

  /** An exported function may name further ones. */
  private readVariables(): void {
    const used = this.request.variables.filter(
      ({ name, isUsed }) =>
        !this.sources.has(`$${name}`) && (isUsed || this.findSource((one) => one.words.has(name))),
    )
    for (const { name, value } of used)
      this.sources.set(`$${name}`, { ...readMentions('', value), name: `$${name}`, isNear: true })
    if (used.length > 0) this.readVariables()
  }

  private readFile(place: string, isNear: boolean): void {
    if (this.sources.has(place) || (!isNear && this.bytesLeft <= 0)) return
    const read = this.parts.mentions.read(place)
    if (read === undefined) return
    this.bytesLeft -= Math.max(read.bytes, LIMITS.surveyedBytesMax / LIMITS.surveyedFilesMax)
    const name = isAtOrBelow(place, this.request.folder) ? relative(this.start, place) : place
    this.sources.set(place, { ...read, name, place, isNear })
  }

  private findSource(matches: (source: Source) => boolean): Source | undefined {
    for (const source of this.sources.values()) if (matches(source)) return source
    return undefined
  }

  private findMention(path: string): Source | undefined {
    const place = join(this.request.folder, path)
    return this.findSource((one) => one.place !== place && mentionsName(one, basename(path)))
  }

  /** It comes last, because a variable or a config outside may name a path in the folder. */
  private addMention(found: FoundPath): FoundPath {
    const example = this.examples.get(found.path)
    const source = example && (this.findMention(found.path) ?? this.findMention(example))
    return source ? { ...found, namedBy: source.name, isNear: source.isNear } : found
  }

  /** @param crowd the ignored paths and links that `path` stands for. */
  private addInside(path: string, crowd: readonly string[], mayExclude: boolean): void {
    const { folder } = this.request
    const place = join(folder, path)
    const target = findLinkTarget(place, folder)
    if (!existsSync(place) || isEnvironment(target ?? place) || this.found.size >= LIMITS.inputRowsMax) return
    this.examples.set(path, crowd[0] ?? path)
    const isLink = (one: string): boolean => findLinkTarget(join(folder, one), folder) !== undefined
    // The walk below may stop early, and a repository can bring any number of links.
    const known = crowd.length > 1 ? crowd.filter(isLink).map((one) => join(folder, one)) : []
    const refusal = target && this.findRefusal(target)
    const contents = refusal ? undefined : this.measure(path, place)
    const links = [...new Set([...known, ...(contents?.links ?? [])])].filter(
      (one) => findLinkTarget(one, folder) !== undefined,
    )
    const isFarm = target !== undefined || links.length > LIMITS.inputCrowdMax
    const hidden = links.some((one) => this.findRefusal(one) !== undefined)
    this.found.set(path, {
      ...describe(place, contents, isFarm && links.length > 0),
      kind: target === undefined ? 'ignored' : 'link',
      path,
      target,
      refusal,
      ...(this.parts.results.mayHave(path) && { hasResults: true }),
      ...((mayExclude || hidden) && { hasExcluded: true }),
    })
    if (!isFarm) for (const link of links) this.addInside(relative(folder, link), [], false)
    this.readTexts(place, contents)
  }

  /** A folder of outputs has configs that name all that an old run has used, so only those count that the project names. */
  private readTexts(place: string, contents: PathContents | undefined, isNear = false): void {
    for (const text of contents?.texts ?? [])
      if ((text === place && mayMention(text)) || this.findSource((one) => mentionsName(one, basename(text))))
        this.readFile(text, isNear && text === place)
  }

  private followPaths(source: Source): void {
    const { folder, home } = this.request
    const bases = source.place ? [this.start, dirname(source.place), folder] : [this.start]
    const spellings = new Map<string, string>()
    const isUsed = source.isNear || (source.paths.length > 0 && this.isNamedByNear(source))
    for (const word of source.paths) {
      const places = [...new Set(bases.map((cwd) => resolvePathWord(word, { cwd, home })))]
      const existing = places.filter((place) => existsSync(place))
      const [[first = ''], isInHome] = [places, /^[~$]/.test(word)]
      // The worker sees for itself whether the command or a variable has the absolute path.
      if (isAtOrBelow(first, folder) && (isInHome || (source.place && word.startsWith('/'))))
        this.ownPaths.set(word, { path: first, namedBy: source.name, isInHome })
      // The first word of a path with spaces is no output.
      const isPart = source.paths.some((other) => other.startsWith(`${word} `))
      const mayBeMade = isUsed && !isPart && (word.startsWith('.') || isAtOrBelow(first, home))
      const isMade = mayBeMade && existing.length === 0
      for (const place of isMade ? [first] : existing)
        if (!isAtOrBelow(place, folder)) spellings.set(place, word)
    }
    for (const word of source.inputs ?? []) {
      const place = resolvePathWord(word, { cwd: this.start, home })
      if (!isAtOrBelow(place, folder) && existsSync(place)) spellings.set(place, word)
    }
    const mayGroup = (path: string): boolean => this.findRefusal(path) === undefined
    for (const [path, [one = path]] of groupCrowds([...spellings.keys()], mayGroup))
      this.addOutside(path, spellings.get(one) ?? path, source)
  }

  /** As a config that the command's script opens. */
  private isNamedByNear({ place = '' }: Source): boolean {
    return this.findSource(({ isNear, words }) => isNear && words.has(basename(place))) !== undefined
  }

  private addOutside(named: string, word: string, source: Source): void {
    const { folder, home, outside, datasets = [] } = this.request
    // A data set has to appear at its own path too, unless only its entry in the project file names that.
    const dataset = datasets.find((one) => isAtOrBelow(named, one))
    if (dataset !== undefined && source.place?.endsWith('/populi.project.toml')) return
    const path = dataset ?? named
    const before = this.found.get(path)
    const exists = existsSync(path)
    // Beside the copy, the worker can only rebuild the folder's own parent.
    const isBeside = word.startsWith('.') && isAtOrBelow(path, dirname(folder))
    const needsMount = exists && source.place !== undefined && !isBeside
    if (before) return void this.found.set(path, { ...before, needsMount: before.needsMount || needsMount })
    if (this.found.size >= LIMITS.inputRowsMax || outside.some((one) => isAtOrBelow(path, one))) return
    if ([path, ...ancestorFoldersOf([path])].some(isEnvironment) || (exists && !isFileOrFolder(path))) return
    const refusal = this.findRefusal(path)
    const isUsed = source.isNear || (path.includes('/.cache/') && this.isNamedByNear(source))
    const isMissed = isUsed && exists && isUsersOwnPlace(path, home)
    if (refusal !== undefined && (!isMissed || (source.place && isAtOrBelow(folder, path)))) return
    const contents = exists && refusal === undefined ? this.measure(path, path) : undefined
    const { links = [] } = contents ?? {}
    const real = tryOrUndefined(() => realpathSync(path))
    this.found.set(path, {
      ...describe(path, contents, links.length > 0),
      kind: 'outside',
      path,
      target: real === path ? undefined : real,
      refusal: refusal && dataset ? `${refusal}; the data set is at ./${basename(dataset)}` : refusal,
      namedBy: source.name,
      isNear: source.isNear,
      isTyped: source.isTyped,
      needsMount,
      ...(links.some((one) => this.findRefusal(one) !== undefined) && { hasExcluded: true }),
    })
    this.readTexts(path, contents, source.isTyped)
  }

  /** The size no longer matters once the user has decided, so then only the uppermost files are listed. */
  private measure(path: string, place: string): PathContents | undefined {
    const filesMax = this.decided.has(path) ? LIMITS.inputCrowdMax ** 2 : LIMITS.smallInputFilesMax
    return tryOrUndefined(() =>
      measurePath(place, (seen) => seen > filesMax && performance.now() > this.untilMs),
    )
  }

  private findRefusal(path: string): string | undefined {
    const limits = { ...this.request, dataDir: this.parts.dataDir }
    const real = tryOrUndefined(() => realpathSync(path)) ?? path
    return (
      (isAtOrBelow(path, limits.folder) ? undefined : findOutsideRefusal(path, limits)) ??
      findOutsideRefusal(real, limits)
    )
  }
}

/** The files nearest to the working folder come first, and lists of data last. */
function selectReadable(files: readonly string[], inside: string): string[] {
  const ranks: string[][] = []
  const prefix = inside === '' ? '' : `${inside}/`
  for (const path of files) {
    const own = path.startsWith(prefix) ? path.slice(prefix.length) : `a/b/${path}`
    let rank = isDataList(path) ? LIMITS.inputCrowdMax : 0
    for (let at = own.indexOf('/'); at >= 0; at = own.indexOf('/', at + 1)) rank++
    const equal = ranks[rank] ?? []
    ranks[rank] = equal
    if (equal.length < LIMITS.surveyedFilesMax && !isAboutProject(own)) equal.push(path)
  }
  return ranks.flat().slice(0, LIMITS.surveyedFilesMax)
}

function describe(
  place: string,
  contents: PathContents | undefined,
  hasLinks: boolean,
): Pick<FoundPath, 'type' | 'bytes' | 'files' | 'isPartial' | 'holds'> {
  const stats = tryOrUndefined(() => statSync(place))
  const { bytes = 0, files = 0, isPartial = false, hasObjects, hasCheckpoints } = contents ?? {}
  const holds = hasObjects ? 'objects' : hasLinks ? 'links' : hasCheckpoints ? 'checkpoints' : undefined
  return {
    type: stats ? (stats.isDirectory() ? 'folder' : 'file') : 'absent',
    bytes,
    files,
    isPartial,
    holds,
  }
}

/** @returns the real path behind a link that leads out of the folder. */
function findLinkTarget(place: string, folder: string): string | undefined {
  const real = tryOrUndefined(() => (lstatSync(place).isSymbolicLink() ? realpathSync(place) : undefined))
  return real === undefined || isAtOrBelow(real, folder) ? undefined : real
}

const isEnvironment = (path: string): boolean =>
  isMachineSpecificFolder(
    ['pyvenv.cfg', 'conda-meta', 'CACHEDIR.TAG'].filter((name) => existsSync(`${path}/${name}`)),
  )

function isFileOrFolder(path: string): boolean {
  const stats = tryOrUndefined(() => statSync(path))
  return stats !== undefined && (stats.isFile() || stats.isDirectory())
}
