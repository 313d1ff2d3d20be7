import type { MeshMachineView } from '../../overview/spec.ts'
import type { PageCalls } from '../spec.ts'

/** A change that the user has asked for. */
export interface Action {
  /** The button text. */
  readonly label: string
  /** A confirmation prompt, for changes that the page cannot undo. */
  readonly question?: string
  /** The change destroys nothing. */
  readonly isHarmless?: boolean
  /** Resolves to the result message. */
  readonly run: () => Promise<string>
}

/** The context that every component of the page gets. */
export type DashboardContext = PageCalls['look']['gets'] & {
  /** The current time by the node's clock. It stops while the view is stale. */
  readonly time: number
  readonly begin: (action: Action) => void
}

export interface MachineProps {
  readonly machine: MeshMachineView
  readonly scene: DashboardContext
}
