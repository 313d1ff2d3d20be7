/**
 * Decides what happens to one path of a result, from three versions: the *base* that the command started with, the *local* one, and the
 * *result*. The user's folder and the input of a waiting task are its two policies. `docs/reference/files.md` has the same tables.
 * A fact that costs a read is a function, and is asked only if the decision depends on it.
 */
import type { Outcome } from '../../../base/index.ts'
import type { Entry } from './entry.ts'

type Kind = Entry['kind']

/** How the local content relates to the result. With `beginning_of_result` it is a prefix, as of a growing log. */
export type ContentRelation = 'same' | 'beginning_of_result' | 'continues_result' | 'other'

export interface Versions {
  readonly base: Kind | undefined
  readonly local: Kind | 'special' | undefined
  /** `undefined` if the command has deleted the path. */
  readonly result: Kind | undefined
  /** For an SQLite journal: whether its database, a file of the same result, has taken its name. */
  readonly database: 'replaced' | 'kept' | undefined
  isLocalAsBase(): boolean
  relation(): ContentRelation
  /** Defined if both versions only append lines to the base. `addsLines`: to the result, or reorders them. `dropsLines`: both have the same new ones. */
  merge(): { readonly addsLines: boolean; readonly dropsLines: boolean } | undefined
  isDatabase(): boolean
  /** The local database has rows in its write-ahead log that the command has not seen. */
  hasUnseenJournal(): boolean
}

/**
 * The writer of the local version.
 * - `user`: it is no unedited result.
 * - `own`: it was fetched early from this command. `lost_attempt`: the same, from an attempt whose files the command never had.
 * - `seen`: another command, and this one started with it. `unseen`: another command, whose version has a deferred successor.
 * - `later`: a command that was submitted later, and may have written the content of the base again.
 * - `same_task`, `other`: any other result.
 */
export type Writer = 'user' | 'own' | 'lost_attempt' | 'seen' | 'unseen' | 'later' | 'same_task' | 'other'

export interface HomePolicy {
  readonly target: 'home'
  readonly writer: Writer
  /** No other machine may write there, as in `.git`. */
  readonly isForbidden: boolean
  /** The name is that of a file which populi or git reads. */
  readonly isConfig: boolean
  /** The task has `--delete`. */
  readonly deletes: boolean
  /** The local version came with `populi files --get`, which follows the command's deletions. */
  readonly isMirrored: boolean
  /** The local file is at least as long as the base. */
  readonly mayHaveGrown: boolean
  /** A program may follow the local file, so it should grow in place. */
  readonly mayAppend: boolean
  /** The final result follows, and reports whatever cannot have its name. */
  readonly isLive: boolean
  /** The local file is read-only, and was writable for the command. */
  readonly isProtected: boolean
  /** The result is a folder with nothing new in it. */
  readonly isOnlyTouched: boolean
  /** Equal results of two commands are two changes: the file has content, or the folder a number that each took as the next free one. */
  readonly mayCountTwice: boolean
  use(): 'none' | 'reads' | 'writes'
  /** The result would change what populi or git do. */
  steers(): boolean
  /** The local file was not uploaded, and has not changed since the submission. */
  isLeftOut(): boolean
  /** The result can stand in for the local file in later uploads. */
  mayDefer(): boolean
  /** Results may be written into the local folder, or through the local link. */
  mayEnter(): boolean
}

export interface InputPolicy {
  readonly target: 'input'
  /** The result comes from a task in `--after`, from the waiting task's own array, or from an earlier or later submission. */
  readonly source: 'after' | 'own' | 'earlier' | 'later'
  /** Where the local version comes from, or its absence. */
  readonly holder: 'submission' | 'after' | 'own' | 'other'
  /** The user's edit of the path between the two submissions. */
  readonly edit: 'appended' | 'rewritten' | undefined
  readonly isSubmittedCode: boolean
  /** `false` for a task of version 0.4, whose running attempts must keep the inputs that they were given. */
  readonly buildsOnOthers: boolean
  /** The result is a folder that is new, or has a new mode. */
  changesFolder(): boolean
}

export type PathNotice = Outcome | 'collision' | 'hiddenEdit'

export interface Decision {
  /**
   * - `take`: the result takes the name, or the local version is deleted. `displace`: the same, and the local version gets another name.
   * - `append`: the local version is the beginning of the result, and gets its rest.
   * - `merge`: the result gets the lines of both. `equal`: the local version stands in for it.
   * - `beside`: the result gets another name. `defer`: the same, until the local file is closed.
   * - `skip`: the local version stays, and the result is not written.
   */
  readonly action: 'take' | 'append' | 'displace' | 'merge' | 'equal' | 'beside' | 'defer' | 'skip'
  readonly notices: readonly PathNotice[]
  readonly because?: 'steers' | 'unseen' | 'kind' | 'protected' | 'open' | undefined
}

export function reconcile(versions: Versions, policy: HomePolicy | InputPolicy): Decision {
  if (policy.target === 'input') return reconcileInput(versions, policy)
  if (policy.isForbidden) return decide('skip', versions.result && 'refused')
  const ofKind = {
    folder: reconcileFolder,
    file: reconcileFile,
    link: reconcileFile,
    none: reconcileDeletion,
  }
  const decision = ofKind[versions.result ?? 'none'](versions, policy)
  if (policy.isLive && decision.action !== 'take' && decision.action !== 'equal') return decide('skip')
  const mayAppend =
    policy.mayAppend && decision.action === 'take' && versions.result === 'file' && versions.local === 'file'
  return mayAppend && versions.relation() === 'beginning_of_result' ? decide('append') : decision
}

const decide = (action: Decision['action'], ...notices: (PathNotice | false | undefined)[]): Decision => ({
  action,
  notices: notices.filter((notice) => typeof notice === 'string'),
})

const isFetchedEarly = (writer: Writer): boolean => writer === 'own' || writer === 'lost_attempt'
const isOfOtherTask = (writer: Writer): boolean => writer === 'later' || writer === 'other'

/** A link such as `latest` holds no data, and each command points it at its own files. */
const isPointer = ({ local, result }: Versions): boolean => local === 'link' && result === 'link'

function hasSeenLocal(versions: Versions, { writer }: HomePolicy): boolean {
  if (versions.local !== 'file' && versions.local !== 'link') return false
  if (isFetchedEarly(writer) || writer === 'seen') return true
  return writer !== 'later' && writer !== 'unseen' && versions.isLocalAsBase()
}

function reconcileFile(versions: Versions, home: HomePolicy): Decision {
  const { base, local, database } = versions
  const { writer } = home
  if (local === undefined)
    return home.steers()
      ? conflict(versions, home)
      : decide('take', base === 'file' && database === undefined && 'recreated')
  if (versions.hasUnseenJournal()) return conflict(versions, home)
  const isSeen = hasSeenLocal(versions, home)
  const isBlocked = (): boolean => home.isProtected || home.use() === 'writes'
  const stale = (): PathNotice | false => home.use() === 'reads' && 'stale'
  if (isSeen && writer !== 'lost_attempt' && !isBlocked() && !home.steers()) return decide('take', stale())
  if (isPointer(versions) && isOfOtherTask(writer) && !home.steers()) return decide('take')
  const merge = isSeen || writer === 'unseen' || isBlocked() ? undefined : versions.merge()
  const dropped = merge?.dropsLines && 'deduplicated'
  if (merge?.addsLines) return decide('merge', 'merged', dropped)
  const relation = writer === 'unseen' ? 'other' : versions.relation()
  if (relation === 'same')
    return decide(
      'equal',
      dropped || (!isSeen && isOfOtherTask(writer) && home.mayCountTwice && 'deduplicated'),
    )
  if (home.isProtected || home.steers()) return conflict(versions, home)
  if (isBlocked())
    return isSeen && writer !== 'lost_attempt' && home.mayDefer()
      ? { ...decide('defer'), because: 'open' }
      : conflict(versions, home)
  if (relation === 'beginning_of_result' && (isSeen || home.mayHaveGrown))
    return decide('take', dropped, stale())
  if (isSeen) return decide('displace', 'setAside', stale())
  const mayDisplace = base === undefined && !home.isConfig && database === undefined && home.isLeftOut()
  return mayDisplace && !versions.isDatabase()
    ? decide('displace', 'displaced', stale())
    : conflict(versions, home)
}

function reconcileFolder(versions: Versions, home: HomePolicy): Decision {
  const { base, local } = versions
  if (local === undefined && home.isOnlyTouched) return decide('skip')
  if (home.isConfig) return conflict(versions, home)
  if (local === undefined) return decide('take', base === 'folder' && 'recreated')
  if (!home.mayEnter()) return conflict(versions, home)
  return decide(
    'equal',
    base === undefined && isOfOtherTask(home.writer) && home.mayCountTwice && 'deduplicated',
  )
}

function reconcileDeletion(versions: Versions, home: HomePolicy): Decision {
  const { base, local, database } = versions
  const { writer } = home
  // The list of deletions comes from another machine, which may name only what its command has had.
  if (database === 'kept' || (base === undefined && !isFetchedEarly(writer))) return decide('skip')
  const isOwnRotation = base === undefined && writer === 'own' && home.isMirrored
  const isWanted = (home.deletes || database === 'replaced' || isOwnRotation) && !home.isConfig
  if (local === undefined || local === 'folder') return decide(isWanted ? 'take' : 'skip')
  if (!isWanted || home.isProtected || !hasSeenLocal(versions, home) || home.use() === 'writes')
    return decide('skip', 'stayed')
  return writer === 'lost_attempt' ? decide('displace', 'setAside') : decide('take')
}

function conflict({ base, local, result }: Versions, home: HomePolicy): Decision {
  const { writer } = home
  const explain = (): Decision['because'] => {
    if (home.isConfig) return 'steers'
    if (base === undefined && local !== undefined && !isFetchedEarly(writer)) return 'unseen'
    if (base !== undefined && (base === 'folder') !== (result === 'folder')) return 'kind'
    if (home.isProtected) return 'protected'
    return home.use() === 'writes' ? 'open' : undefined
  }
  const isCollision =
    local === 'file' && (isOfOtherTask(writer) || writer === 'unseen' || writer === 'same_task')
  return { ...decide('beside', isCollision && 'collision'), because: explain() }
}

function reconcileInput(versions: Versions, input: InputPolicy): Decision {
  const { local, result, database } = versions
  const { source, holder, edit } = input
  const isNamed = source === 'after' || source === 'own'
  if (result === 'folder' && (local === undefined || local === 'folder')) {
    if (!input.changesFolder()) return decide('skip')
    if (source === 'later') return decide(local === undefined ? 'take' : 'skip')
    if (local === 'folder') return decide('take')
  }
  if (!isNamed && database !== undefined) return decide(database === 'replaced' ? 'take' : 'skip')
  if (source === 'later' && input.isSubmittedCode) return decide('skip')
  if ((isNamed || edit !== 'rewritten') && versions.merge() !== undefined) return decide('merge')
  const hidesResult = source === 'after' ? holder === 'after' || holder === 'own' : holder !== 'submission'
  const collision = (): PathNotice | false =>
    local !== undefined &&
    hidesResult &&
    !isPointer(versions) &&
    !versions.isLocalAsBase() &&
    versions.relation() !== 'same' &&
    'collision'
  if (isNamed)
    return decide('take', collision(), edit && (local !== undefined || result === 'file') && 'hiddenEdit')
  if (input.buildsOnOthers && continuesInput(versions, input)) return decide('take')
  if (source === 'later' || holder === 'after' || holder === 'own') return decide('skip')
  // A folder that the user has deleted comes back, because the deletion did not cover later results.
  return edit && (result !== 'folder' || local !== undefined) ? decide('skip') : decide('take', collision())
}

/**
 * Returns whether the result is based on the local version, as that of the next command at home would be. Submitted files and the results of `--after`
 * give way only if they are a database, because a second line of versions would split its rows.
 */
function continuesInput(versions: Versions, { holder, edit }: InputPolicy): boolean {
  const { local } = versions
  if (local === 'folder' || !versions.isLocalAsBase() || versions.hasUnseenJournal()) return false
  if (local === undefined) return holder !== 'after' && edit === undefined
  return holder === 'own' || holder === 'other' || versions.isDatabase()
}
