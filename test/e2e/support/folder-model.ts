/** The oracle of promise P12: which files each command sees, and what the folder has at the end. It shares no code with the product. */
export type Files = Record<string, string>

export interface Submitted {
  readonly order: number
  readonly snapshot: Files
  /** For each path, the submission before which the user changed it last. */
  readonly edited: Record<string, number>
  /** How many results were in the folder by then. */
  readonly placed: number
  /** With their ancestors. */
  readonly after: readonly Submitted[]
}

interface Result {
  readonly of: Submitted
  readonly saw: Files
  readonly made: Files
  /** Results of other commands that it has deleted in a folder that it has rewritten. */
  readonly deleted: readonly string[]
}

/** Every line is written once, so a set of lines describes a text. */
const hasLines = (text: string | undefined, part: string) =>
  part.split('\n').every((line) => text?.split('\n').includes(line))

const isAppended = ({ saw, made }: Result, path: string) =>
  path in saw && String(made[path]).startsWith(String(saw[path]))

const merged = (current: string | undefined, result: Result, path: string) =>
  isAppended(result, path) && hasLines(current, String(result.saw[path]))
    ? current + String(result.made[path]).slice(String(result.saw[path]).length)
    : undefined

export class FolderModel {
  readonly home: Files = {}
  /** Results that could not have their names. */
  readonly beside = new Set<string>()
  /** Files of the user that git ignores. */
  readonly leftOut: Files = {}
  /** In the order of their ends. */
  private readonly results: Result[] = []
  private readonly edited: Record<string, number> = {}
  /** The folder as it would be without the user, since the last submission. */
  private untouched: Files = {}
  private readonly lastPlaced: Files = {}
  private placed = 0
  private submissions = 0

  submit(after: readonly Submitted[]): Submitted {
    const order = ++this.submissions
    for (const path of Object.keys({ ...this.home, ...this.untouched }))
      if (this.home[path] !== this.untouched[path]) this.edited[path] = order
    this.untouched = { ...this.home }
    const ancestors = after.flatMap((one) => [one, ...one.after])
    return {
      order,
      snapshot: { ...this.home },
      edited: { ...this.edited },
      placed: this.placed,
      after: ancestors,
    }
  }

  /** What an attempt sees that starts now. */
  start(task: Submitted): Files {
    const files = { ...task.snapshot }
    const named: Files = {}
    const holders = new Map<string, 'after' | 'own' | 'other'>()
    for (const result of this.results.slice(0, task.placed).filter(({ of }) => task.after.includes(of))) {
      for (const path of result.deleted.filter((one) => named[one] === result.saw[one])) {
        delete named[path]
        delete files[path]
        holders.set(path, 'after')
      }
      for (const [path, text] of Object.entries(result.made)) {
        named[path] = merged(named[path], result, path) ?? text
        const isContained = isAppended(result, path) && hasLines(task.snapshot[path], named[path])
        files[path] = isContained ? String(task.snapshot[path]) : named[path]
        holders.set(path, 'after')
      }
    }
    const set = (path: string, text: string | undefined) => {
      if (text === undefined) delete files[path]
      else files[path] = text
    }
    for (const result of this.results.slice(task.placed))
      for (const path of [...result.deleted, ...Object.keys(result.made)]) {
        const [text, current, holder] = [result.made[path], files[path], holders.get(path)]
        if (text === undefined && current !== result.saw[path]) continue
        const both = merged(current, result, path)
        if (result.of === task || task.after.includes(result.of)) {
          set(path, both ?? text)
          holders.set(path, result.of === task ? 'own' : 'after')
          continue
        }
        const isEdited = (task.edited[path] ?? 0) > result.of.order
        const mayGiveWay =
          current === undefined
            ? !isEdited && holder !== 'after'
            : holder === 'own' || holder === 'other' || path === 'db'
        const continues = current === result.saw[path] && mayGiveWay
        const overrides = result.of.order < task.order && holder !== 'after' && holder !== 'own'
        if (!continues && (isEdited || (both === undefined && !overrides))) continue
        set(path, both ?? text)
        holders.set(path, holder ?? 'other')
      }
    return files
  }

  end(of: Submitted, saw: Files, made: Files, deleted: readonly string[] = []): void {
    this.results.push({ of, saw, made, deleted })
  }

  /** Files come from a command that still runs, or go again with `undefined`. No waiting task gets that. */
  fetch(files: Record<string, string | undefined>): void {
    for (const [path, text] of Object.entries(files))
      for (const folder of [this.home, this.untouched])
        if (text === undefined) delete folder[path]
        else folder[path] = text
  }

  /** The user's machine is on, and gets the results that it lacks. */
  download(): void {
    for (const result of this.results.slice(this.placed)) {
      for (const path of result.deleted.filter((one) => this.home[one] === result.saw[one]))
        this.fetch({ [path]: undefined })
      for (const [path, text] of Object.entries(result.made)) {
        const here = this.home[path] ?? this.leftOut[path]
        const next = here === undefined || here === result.saw[path] ? text : merged(here, result, path)
        const isOfOtherCommand = here === this.lastPlaced[path] && (this.edited[path] ?? 0) <= result.of.order
        if (next === undefined && (!isOfOtherCommand || path === 'db')) this.beside.add(text)
        else this.home[path] = this.untouched[path] = this.lastPlaced[path] = next ?? text
      }
    }
    this.placed = this.results.length
  }
}
