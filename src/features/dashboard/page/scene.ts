import type { PageCalls } from '../spec.ts'

/** A change that the user has asked for. */
export interface Action {
  /** The words on its button. */
  readonly label: string
  /** Asked first, if the page cannot undo the change. */
  readonly question?: string
  /** The change destroys nothing. */
  readonly isHarmless?: boolean
  /** Resolves to the sentence that tells the result. */
  readonly run: () => Promise<string>
}

/** The context that every component of the page gets. */
export type Scene = PageCalls['look']['gets'] & {
  /** The current time by the node's clock. It stops while the view is stale. */
  readonly time: number
  readonly begin: (action: Action) => void
}
