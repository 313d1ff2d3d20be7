import type { ServiceView } from '../../../cli/index.ts'
import type { NodeView, StatusView } from '../../../node/control/index.ts'
import type { DoctorView, ExaminedMember } from '../spec.ts'

/** Everything from which the findings about a running node and its mesh are made. */
export interface Facts {
  readonly status: StatusView
  readonly nodes: readonly NodeView[]
  readonly examined: DoctorView
  /** The name of the one member that is examined closely; `undefined`: all members. */
  readonly about: string | undefined
  /** `undefined`: this machine cannot run services. `none`: it could. */
  readonly service: ServiceView | 'none' | undefined
  /** The account that runs the command. */
  readonly user: string
  readonly nowUnixMs: number
  /** The switch `mesh` of this machine. */
  readonly isMeshOff: boolean
}

/** This machine and another one. */
export interface Pair {
  readonly self: string
  readonly member: ExaminedMember
  readonly view: NodeView
}
