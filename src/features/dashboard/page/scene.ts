import type { PageCalls } from '../spec.ts'

/** A change that a person has asked for. */
export interface Deed {
  /** The words on its button. */
  readonly label: string
  /** Asked first, if the page cannot undo the change. */
  readonly question?: string
  /** Resolves to the sentence that tells the result. */
  readonly run: () => Promise<string>
}

/** What every part of the page needs. */
export type Scene = PageCalls['look']['gets'] & {
  /** The present time by the clock of the node. It stands still while the figures are old. */
  readonly time: number
  readonly begin: (deed: Deed) => void
}
