/**
 * Decides what happens to one path of a result, from three versions: the *base* that the command started with, the *local* one, and the
 * *result*. The user's folder, the input of a waiting task and the copy of a server are its three policies. `docs/reference/files.md` has the same rules.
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
  /** For an SQLite journal: whether its database, a file of the same result, has taken its name. At a server, `kept` means that it has changed the database. */
  readonly database: 'replaced' | 'kept' | undefined
  isLocalAsBase(): boolean
  relation(): ContentRelation
  /** Defined if both versions only append lines to the base. `addsLines`: to the result, or reorders them. `dropsLines`: both have the same new ones. */
  merge(): { readonly addsLines: boolean; readonly dropsLines: boolean } | undefined
  isDatabase(): boolean
  /** The local database has a journal that the command has not seen. */
  hasUnseenJournal(): boolean
}

/**
 * The writer of the local version.
 * - `user`: it is no unedited result.
 * - `own`: it was fetched early from this command. `lost_attempt`: the same, from an attempt whose files the command never had.
 * - `seen`: another command, and this one started with it. `unseen`: another command, whose version has a deferred successor.
 * - `later`: a command that was submitted later, and may have written the content of the base again.
 * - `later_attempt`: the same task after a restart, whether or not that attempt has ended.
 * - `same_task`, `other`: any other result.
 */
export type Writer =
  'user' | 'own' | 'lost_attempt' | 'later_attempt' | 'seen' | 'unseen' | 'later' | 'same_task' | 'other'

/** Why a deletion of the command may count. */
interface DeletionPolicy {
  /** The task has `--delete`. */
  readonly deletes: boolean
  /** The command has also written into the folder of this path, as a program does that replaces its output. */
  readonly isInRewrittenFolder: boolean
  /** Git ignores the file, and the command has got it through the plan of inputs. */
  readonly isIgnored: boolean
}

export interface HomePolicy extends DeletionPolicy {
  readonly target: 'home'
  readonly writer: Writer
  /** Displaced files leave the tree. Otherwise they stay beside the results, as with `--keep-beside`. */
  readonly displaces: boolean
  /** The command that wrote the local version has ended after this one. */
  readonly isOlder: boolean
  /** The one of the two versions that is from an interrupted attempt, or from the earlier of two. It yields, whatever `isOlder` says (ADR 0134). */
  readonly interrupted: 'result' | 'local' | undefined
  /** No other machine may write there, as in `.git`. */
  readonly isForbidden: boolean
  /** The name is that of a file which populi or git reads. */
  readonly isConfig: boolean
  /** The local version came with `populi files --get`, which follows the command's deletions. */
  readonly isMirrored: boolean
  /** The local file is at least as long as the base. */
  readonly mayHaveGrown: boolean
  /** A program may follow the local file, so it should grow in place. */
  readonly mayAppend: boolean
  /** The final result follows, and reports whatever cannot have its name. */
  readonly isLive: boolean
  /** The local file is read-only, and was writable for the command. For a deletion, that also goes for its folder. */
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
  /** The local file has the size and time of the base but other stamps, as after a remount, and the content of the base is not at hand. */
  resemblesBase(): boolean
  /** The user has edited the path since the submission, and a later command has gone on from that. */
  wasEdited(): boolean
  /** The result can stand in for the local file in later uploads. */
  mayDefer(): boolean
  /** Results may be written into the local folder, or through the local link. */
  mayEnter(): boolean
}

export interface InputPolicy extends DeletionPolicy {
  readonly target: 'input'
  /** The result comes from a task in `--after`, from the waiting task's own array, or from an earlier or later submission. */
  readonly source: 'after' | 'own' | 'earlier' | 'later'
  /** Where the local version comes from, or its absence. */
  readonly holder: 'submission' | 'after' | 'own' | 'other'
  /** The user's edit of the path between the two submissions. */
  readonly edit: 'appended' | 'rewritten' | undefined
  readonly isSubmittedCode: boolean
  /** The local version is a result that the user has not edited. */
  readonly isResult: boolean
  /** The result is from an interrupted attempt, and may arrive long after those of later ones. */
  readonly isInterrupted: boolean
  /** The command that wrote the local version has ended after this one, or was even submitted after that. */
  readonly outdatedBy: 'rival' | 'successor' | undefined
  /** The result is a folder that is new, or has a new mode. */
  changesFolder(): boolean
}

/** An update of a server replaces its code and keeps its data (ADR 0122). The result is the new upload, and the base the last one. */
export interface ServerPolicy {
  /** The path is in a folder of `--keep`. */
  readonly isKept: boolean
  /** The server has this version or has sent it, or the user has not changed it since the last upload. */
  isKnown(): boolean
  /** Git or `--same-code` has put back a version from the server's past. */
  readonly isRestored: boolean
  /** An edit of the user has replaced what the server had written there. */
  readonly wasData: boolean
}

export type PathNotice = Outcome | 'collision' | 'hiddenEdit' | 'restored'

export interface Decision {
  /**
   * - `take`: the result takes the name, or the local version is deleted. `displace`: the same, and the local version is saved.
   * - `save`: the local version stays, and the result is saved like a displaced file.
   * - `append`: the local version is the beginning of the result, and gets its rest.
   * - `merge`: the result gets the lines of both. `equal`: the local version stands in for it.
   * - `beside`: the result gets another name. `defer`: the same, until the local file is closed.
   * - `skip`: the local version stays, and the result is not written.
   */
  readonly action: 'take' | 'append' | 'displace' | 'save' | 'merge' | 'equal' | 'beside' | 'defer' | 'skip'
  readonly notices: readonly PathNotice[]
  readonly because?: 'steers' | 'unseen' | 'kind' | 'protected' | 'open' | undefined
}

export function reconcile(versions: Versions, policy: HomePolicy | InputPolicy): Decision {
  if (policy.target === 'input') return reconcileInput(versions, policy)
  // A write there would let another machine run code here, or change what this node is.
  if (policy.isForbidden) return decide('skip', versions.result && 'refused')
  const ofKind = {
    folder: reconcileFolder,
    file: reconcileFile,
    link: reconcileFile,
    none: reconcileDeletion,
  }
  const decision = ofKind[versions.result ?? 'none'](versions, policy)
  // Nobody would be told of anything else, and each poll would save another version.
  if (policy.isLive && decision.action !== 'take' && decision.action !== 'equal') return decide('skip')
  // A program that follows a log keeps reading the old file when a new one takes its name.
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
const isOfSameTask = (writer: Writer): boolean => writer === 'same_task' || writer === 'later_attempt'

/** A link such as `latest` holds no data, and each command points it at its own files. */
const isPointer = ({ local, result }: Versions): boolean => local === 'link' && result === 'link'

function hasSeenLocal(versions: Versions, { writer }: HomePolicy): boolean {
  if (versions.local !== 'file' && versions.local !== 'link') return false
  if (isFetchedEarly(writer) || writer === 'seen') return true
  return writer !== 'later' && writer !== 'later_attempt' && writer !== 'unseen' && versions.isLocalAsBase()
}

const hasProbablySeenLocal = (home: HomePolicy): boolean =>
  (home.writer === 'user' || home.writer === 'other') && home.resemblesBase()

function reconcileFile(versions: Versions, home: HomePolicy): Decision {
  const { base, local, database } = versions
  const { writer } = home
  // Nothing is in the way. Even a new file must not steer populi or git.
  if (local === undefined)
    return home.steers()
      ? conflict(versions, home)
      : decide('take', base === 'file' && database === undefined && 'recreated')
  // SQLite would apply that journal to the new database.
  if (versions.hasUnseenJournal()) return conflict(versions, home)
  const isSeen = hasSeenLocal(versions, home)
  const isBlocked = (): boolean => home.isProtected || home.use() === 'writes'
  const stale = (): PathNotice | false => home.use() === 'reads' && 'stale'
  // The command has overwritten this very version, as it would have here.
  if (isSeen && writer !== 'lost_attempt' && !isBlocked() && !home.steers()) return decide('take', stale())
  const yields = !isSeen && home.interrupted === 'result'
  if (isPointer(versions) && isOfOtherTask(writer) && !yields && !home.steers()) return decide('take')
  // Here, both would have appended to the same file.
  const merge = isSeen || writer === 'unseen' || isBlocked() ? undefined : versions.merge()
  const dropped = merge?.dropsLines && 'deduplicated'
  if (merge?.addsLines) return decide('merge', 'merged', dropped)
  // Equal content is no conflict, unless a deferred version stands between the two.
  const relation = writer === 'unseen' ? 'other' : versions.relation()
  if (relation === 'same')
    return decide(
      'equal',
      dropped || (!isSeen && isOfOtherTask(writer) && home.mayCountTwice && 'deduplicated'),
    )
  // The user has locked the file, or must look at the result before it takes effect.
  if (home.isProtected || home.steers()) return conflict(versions, home)
  // The program's later writes would go to a file without a name.
  if (isBlocked())
    return isSeen && writer !== 'lost_attempt' && home.mayDefer()
      ? { ...decide('defer'), because: 'open' }
      : conflict(versions, home)
  // An interrupted attempt only adds its lines. Its other versions must be in sight, because the user has asked for them.
  if (yields && merge === undefined) return conflict(versions, home)
  // The result has every byte of the local file. A file that is shorter than the base was cut on purpose.
  if (relation === 'beginning_of_result' && (isSeen || home.mayHaveGrown))
    return decide('take', dropped, stale())
  // A lost attempt may have come further than this one.
  if (isSeen) return decide('displace', 'setAside', stale())
  return displaceUnseen(versions, home, stale) ?? conflict(versions, home)
}

/** Here, the command would have overwritten a version that it has not seen. @returns `undefined` if that is an edit, or must stay for another reason. */
function displaceUnseen(
  versions: Versions,
  home: HomePolicy,
  stale: () => PathNotice | false,
): Decision | undefined {
  const { base, local, database } = versions
  const { writer, displaces, interrupted } = home
  // Without its ignore file, a folder would upload what the user has excluded.
  if (home.isConfig || database === 'kept') return undefined
  const isOfDatabase = (): boolean => database !== undefined || versions.isDatabase()
  // It is very likely the base, but nothing proves that.
  if (hasProbablySeenLocal(home)) return decide('displace', 'displaced', stale())
  // The command that ends last has the name. Two databases each have rows that the other lacks.
  const isCollision =
    (local === 'file' || (interrupted && isPointer(versions))) &&
    (isOfOtherTask(writer) || isOfSameTask(writer))
  if (isCollision && (displaces || interrupted)) {
    if (isOfDatabase() || home.wasEdited() || interrupted === 'result') return undefined
    if (interrupted === 'local' || !home.isOlder) return decide('displace', 'collided', stale())
    return writer === 'same_task' ? undefined : decide('save', 'collided')
  }
  // It is the output of a trial, which the command was not given. Beside its successor, a database would lose its journals.
  const isTrial = base === undefined && home.isLeftOut() && (displaces || !isOfDatabase())
  return isTrial ? decide('displace', 'displaced', stale()) : undefined
}

function reconcileFolder(versions: Versions, home: HomePolicy): Decision {
  const { base, local } = versions
  // The user has deleted it, and the command has put nothing into it.
  if (local === undefined && home.isOnlyTouched) return decide('skip')
  // A folder under that name would hide the file from populi or git.
  if (home.isConfig) return conflict(versions, home)
  if (local === undefined) return decide('take', base === 'folder' && 'recreated')
  // A file has the name, or a link that must not be followed.
  if (!home.mayEnter()) return conflict(versions, home)
  // Two commands that have each taken the next free number now share a folder.
  return decide(
    'equal',
    base === undefined && isOfOtherTask(home.writer) && home.mayCountTwice && 'deduplicated',
  )
}

/** A journal must go with its old database. The files of an earlier output must go, or a reader of the folder would take them for a part of the new one. */
const followsDeletion = ({ local, database }: Versions, policy: DeletionPolicy, isResult: boolean): boolean =>
  policy.deletes ||
  database === 'replaced' ||
  (policy.isInRewrittenFolder && (isResult || policy.isIgnored || local === 'folder'))

/** `take` deletes a folder only if it is empty. */
function reconcileDeletion(versions: Versions, home: HomePolicy): Decision {
  const { base, local, database } = versions
  const { writer } = home
  // The list of deletions comes from another machine, which may name only what its command has had. A database that stays needs its journal.
  if (database === 'kept' || (base === undefined && !isFetchedEarly(writer))) return decide('skip')
  // `--get` mirrors the command's own files, such as checkpoints that it rotates.
  const isOwnRotation = base === undefined && writer === 'own' && home.isMirrored
  const isResult = base !== undefined && writer !== 'user'
  const isWanted = (isOwnRotation || followsDeletion(versions, home, isResult)) && !home.isConfig
  // No content is at stake.
  if (local === undefined || local === 'folder')
    return decide(isWanted && !home.isProtected ? 'take' : 'skip')
  // Not even `--delete` reaches a file in use.
  if (!isWanted || home.isProtected || home.use() === 'writes') return decide('skip', 'stayed')
  // An edit outranks the deletion. A file that only looks unchanged is saved.
  if (!hasSeenLocal(versions, home))
    return home.displaces && hasProbablySeenLocal(home)
      ? decide('displace', 'displaced')
      : decide('skip', 'stayed')
  // The attempt that has deleted it never had this version.
  if (writer === 'lost_attempt') return decide('displace', 'setAside')
  // Unless the user has asked for the deletion, the file can be restored.
  return home.deletes || database === 'replaced' || isOwnRotation
    ? decide('take')
    : decide('displace', isResult ? 'outdated' : 'displaced')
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
    local === 'file' && (isOfOtherTask(writer) || writer === 'unseen' || isOfSameTask(writer))
  return { ...decide('beside', isCollision && 'collision'), because: explain() }
}

function reconcileInput(versions: Versions, input: InputPolicy): Decision {
  const { base, local, result, database } = versions
  const { source, holder, edit } = input
  const isNamed = source === 'after' || source === 'own'
  if (result === undefined) {
    // The task has the deletions that the user's folder gets, and only of what the command has had.
    const isResult = input.isResult && versions.isLocalAsBase()
    if (database === undefined && (base === undefined || !followsDeletion(versions, input, isResult)))
      return decide('skip', 'stayed')
    // A folder goes if it is empty then. The task was submitted with it, so no later one takes it away.
    if (local === 'folder') return decide(source === 'later' ? 'skip' : 'take')
  }
  if (result === 'folder' && (local === undefined || local === 'folder')) {
    // It only holds other results.
    if (!input.changesFolder()) return decide('skip')
    // A later task may add a folder for its files, but not change the mode of a submitted one.
    if (source === 'later') return decide(local === undefined ? 'take' : 'skip')
    if (local === 'folder') return decide('take')
  }
  // A journal belongs to one version of its database.
  if (database === 'kept' || (!isNamed && database !== undefined))
    return decide(database === 'replaced' ? 'take' : 'skip')
  // What was submitted is what runs.
  if (source === 'later' && input.isSubmittedCode) return decide('skip')
  // Lines that both have appended all count, unless the user has begun the file anew since.
  if ((isNamed || edit !== 'rewritten') && versions.merge() !== undefined) return decide('merge')
  const hidesResult = source === 'after' ? holder === 'after' || holder === 'own' : holder !== 'submission'
  const collision = (): PathNotice | false =>
    local !== undefined &&
    hidesResult &&
    !isPointer(versions) &&
    !versions.isLocalAsBase() &&
    versions.relation() !== 'same' &&
    'collision'
  // An interrupted attempt replaces no result that it has not seen, unless the task has asked only for its files.
  const isRival = isNamed ? holder === 'after' || holder === 'own' : input.isResult
  if (input.isInterrupted && isRival && !versions.isLocalAsBase()) return decide('skip', collision())
  // The files of a cancelled command stay on its worker, and may arrive after those of its retry. At home they yield too.
  if (input.outdatedBy && isRival && !versions.isLocalAsBase())
    return decide('skip', input.outdatedBy === 'rival' && collision())
  // The user has asked for these results, so they outrank even an edit.
  if (isNamed)
    return decide('take', collision(), edit && (local !== undefined || result === 'file') && 'hiddenEdit')
  if (continuesInput(versions, input)) return decide('take')
  // No stranger replaces what the task was submitted with or has asked for.
  if (source === 'later' || holder === 'after' || holder === 'own') return decide('skip')
  // The user's edit came after that command. A folder that the user has deleted comes back, because the deletion did not cover later results.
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

/** The new upload has not arrived yet, so its content cannot be compared. */
export function reconcileServer(
  versions: Omit<Versions, 'relation' | 'merge' | 'hasUnseenJournal'>,
  server: ServerPolicy,
): Decision {
  const { local, result, database } = versions
  // The user's journal belongs to another version of the database.
  if (result !== undefined && database === 'kept') return decide('skip')
  // A file that has left the upload goes, unless it is the server's.
  if (result === undefined)
    return decide(versions.isLocalAsBase() && !server.isKept && !server.wasData ? 'take' : 'skip')
  // A folder holds the files of both.
  if (result === 'folder' && (local ?? 'folder') === 'folder') return decide('take')
  // `git stash` and `git checkout` are no edits of data.
  if (server.isRestored && (server.wasData || !versions.isLocalAsBase()) && !server.isKnown())
    return decide('skip', 'restored')
  // The server has not touched it, so it is code.
  if (versions.isLocalAsBase()) return decide('take')
  // Only the server has changed it, so it is data.
  if (server.isKnown()) return decide('skip')
  // Trying the program at home changes its database there, which must not take the place of the real one.
  if (result === 'file' && versions.isDatabase()) return decide('skip', 'refused')
  // Both have changed it. The user's version is the one that was asked for.
  return decide(local === undefined ? 'take' : 'displace')
}
