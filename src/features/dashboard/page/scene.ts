import type { MeshMachineView } from '../../overview/spec.ts'
import type { DashboardApi } from '../spec.ts'

/** An operation that a button triggers, such as stopping a task. */
export interface DashboardAction {
  /** The button text. */
  readonly label: string
  /** A confirmation prompt, for changes that the page cannot undo. */
  readonly question?: string
  /** Set for a non-destructive action, so that its confirm button is not styled as dangerous. */
  readonly isHarmless?: boolean
  /** Performs the action, and resolves to the message to show to the user. */
  readonly run: () => Promise<string>
}

/** The context that every component of the page gets. */
export type DashboardContext = DashboardApi['look']['gets'] & {
  /** The current time by the node's clock. It stops while the view is stale. */
  readonly time: number
  readonly begin: (action: DashboardAction) => void
}

export interface MachineProps {
  readonly machine: MeshMachineView
  readonly scene: DashboardContext
}
