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
    for (const result of this.results.slice(0, task.placed).filter(({ of }) => task.after.includes(of)))
      for (const [path, text] of Object.entries(result.made)) {
        named[path] = merged(named[path], result, path) ?? text
        const isContained = isAppended(result, path) && hasLines(task.snapshot[path], named[path])
        files[path] = isContained ? String(task.snapshot[path]) : named[path]
      }
    const holders = new Map<string, 'after' | 'own' | 'other'>(
      Object.keys(named).map((path) => [path, 'after']),
    )
    for (const result of this.results.slice(task.placed))
      for (const [path, text] of Object.entries(result.made)) {
        const [current, holder] = [files[path], holders.get(path)]
        const both = merged(current, result, path)
        if (result.of === task || task.after.includes(result.of)) {
          files[path] = both ?? text
          holders.set(path, result.of === task ? 'own' : 'after')
          continue
        }
        const isEdited = (task.edited[path] ?? 0) > result.of.order
        const mayGiveWay =
          current === undefined ? !isEdited : holder === 'own' || holder === 'other' || path === 'db'
        const continues = current === result.saw[path] && mayGiveWay
        const overrides = result.of.order < task.order && holder !== 'after' && holder !== 'own'
        if (!continues && (isEdited || (both === undefined && !overrides))) continue
        files[path] = both ?? text
        holders.set(path, holder ?? 'other')
      }
    return files
  }

  end(of: Submitted, saw: Files, made: Files): void {
    this.results.push({ of, saw, made })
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
    for (const result of this.results.slice(this.placed))
      for (const [path, text] of Object.entries(result.made)) {
        const here = this.home[path] ?? this.leftOut[path]
        const next = here === undefined || here === result.saw[path] ? text : merged(here, result, path)
        if (next === undefined) this.beside.add(text)
        else this.home[path] = this.untouched[path] = next
      }
    this.placed = this.results.length
  }
}
