/**
 * A mutation: one deliberate bug, which shows that the simulations would have found it. It is data: places in the
 * source text of production modules, and their replacements. The text is changed while a module is loaded
 * (`preload.ts`), so production code contains no switches, and a mutated simulation runs production code except for
 * these places. Most mutations have one place. A bug against which production is guarded twice has two.
 *
 * If a text is not found exactly once, that is an error and not a skip. Otherwise a mutation that no longer applies
 * would never be caught or, worse, would seem to be caught.
 *
 * Rejected: generating mutants from the syntax tree (thousands, most of them equivalent or uninteresting; this list
 * contains mistakes that real implementations made), and patches with line numbers (they become stale without notice).
 */
import { assert } from '../../src/base/index.ts'

export interface Edit {
  /** Path from the root of the repository. */
  readonly file: string
  /** Occurs exactly once in the file. */
  readonly find: string
  readonly replace: string
}

export interface Mutation {
  /** Name on the command line: lower case with hyphens. */
  readonly name: string
  /** The fault that the mutation causes. */
  readonly why: string
  readonly edits: readonly Edit[]
  /** Scenarios whose faults and workload reveal it, the most likely first. */
  readonly scenarios: readonly string[]
}

/** Returns the text of `file` with its edits applied. @throws InvariantError when one does not fit any more. */
export function mutate(
  { name, edits }: Pick<Mutation, 'name' | 'edits'>,
  file: string,
  source: string,
): string {
  let text = source
  for (const { find, replace } of edits.filter((edit) => edit.file === file)) {
    const count = text.split(find).length - 1
    assert(
      count === 1,
      `mutation ${name} is stale: its text occurs ${count} times in ${file} instead of once`,
    )
    text = text.replace(find, () => replace)
  }
  assert(text !== source, `mutation ${name} changes nothing in ${file}`)
  return text
}
