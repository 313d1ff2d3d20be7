/**
 * Decides whether a worker's copy of a folder may be filled, freed or deleted (ADR 0124). From `start` on, a copy owes its results, and
 * only `collected` or the user ends that.
 *
 *   free ─take─► filling ─start─► in_use ─end─► collecting ─collected─► free
 *                          release │  ▲ reenter     ▲
 *                                  owing ────end────┘
 */
import { z } from 'zod'
import { unreachable } from '../../../base/index.ts'
import { isOfAllAttempts } from './clean-up.ts'

export const copyStateSchema = z.object({
  /** The name of the folder, because a command can write beside it. */
  name: z.string().min(1),
  /** `owing`: no command runs, but earlier ones have left results. `collecting`: some results may have been moved out. */
  phase: z.enum(['free', 'filling', 'in_use', 'owing', 'collecting']),
  /** The executions that answer for its results. Only a copy that is `in_use` has several. */
  holders: z.array(z.string()).readonly(),
  /** Several executions have held it since it was filled. */
  isShared: z.boolean().optional(),
  /** The execution that has freed it. */
  last: z.string().optional(),
  /** The key of the server whose data it has. */
  server: z.string().optional(),
  git: z.object({ commit: z.string(), isDirty: z.boolean(), branch: z.string().optional() }).optional(),
  /** When it was last filled, and when its last command ended, by the clock that stamps its files. */
  filledMs: z.number().optional(),
  endedMs: z.number().optional(),
})
export type CopyState = Readonly<z.infer<typeof copyStateSchema>>

export type CopyEvent = { readonly execution: string } & (
  | { readonly type: 'take'; readonly server?: string | undefined }
  | ({ readonly type: 'filled'; readonly atMs: number } & Pick<CopyState, 'git' | 'server'>)
  | { readonly type: 'join' }
  | { readonly type: 'start' | 'reenter' }
  /** The execution's command has not started, or starts again in the same copy. */
  | { readonly type: 'release' }
  | { readonly type: 'end'; readonly atMs: number }
  /** A manifest on disk has all results. */
  | { readonly type: 'collected' }
)

export const newCopyState = (name: string): CopyState => ({ name, phase: 'free', holders: [] })

/** @returns `undefined` if the event is not allowed now. */
export function nextCopyState(state: CopyState, event: CopyEvent): CopyState | undefined {
  const { phase, holders } = state
  const { execution } = event
  if (event.type === 'take')
    return mayFill(state, execution, event.server)
      ? { ...state, phase: 'filling', holders: [execution], last: undefined, isShared: undefined }
      : undefined
  const others = holders.filter((one) => one !== execution)
  if (event.type === 'join')
    return phase === 'in_use' ? { ...state, holders: [...others, execution], isShared: true } : undefined
  if (!holders.includes(execution)) return undefined
  const left: CopyState =
    others.length > 0
      ? { ...state, holders: others }
      : { ...state, phase: 'free', holders: [], last: execution }
  switch (event.type) {
    case 'filled': {
      const { atMs: filledMs, git, server = state.server } = event
      return phase === 'filling' ? { ...state, filledMs, git, server } : undefined
    }
    case 'start':
      return phase === 'filling' ? { ...state, phase: 'in_use' } : undefined
    case 'reenter':
      return hasResultsInPlace(state) ? { ...state, phase: 'in_use' } : undefined
    case 'release': {
      if (phase === 'collecting') return undefined
      const hasResults = phase !== 'filling' && (state.isShared === true || isOfAllAttempts(execution))
      return hasResults && others.length === 0 ? { ...state, phase: 'owing' } : left
    }
    case 'end':
      if (phase === 'collecting') return state
      if (phase === 'filling') return left
      return { ...(mustCollect(state) ? { ...state, phase: 'collecting' } : left), endedMs: event.atMs }
    case 'collected':
      return phase === 'collecting' ? left : undefined
    default:
      return unreachable(event)
  }
}

/** An update leaves the data of a server in place, so its next task may take the copy from an earlier one. */
function mayFill(state: CopyState, execution: string, server: string | undefined): boolean {
  if (state.server !== undefined) return state.server === server
  return state.phase === 'free' || (state.phase === 'filling' && state.holders.includes(execution))
}

/** Whether a scan of the copy finds all that its commands have made, and nothing else. */
export const hasResultsInPlace = ({ phase }: CopyState): boolean => phase === 'in_use' || phase === 'owing'

/** Whether a holder that ends now takes the results. Only the last one of a shared copy does, and a server's data stays. */
export const mustCollect = ({ phase, holders, server }: CopyState): boolean =>
  phase !== 'filling' && holders.length === 1 && server === undefined

/** Why a copy is to be deleted: for its space, or with the results of an execution or the data of a server, which nobody wants. */
export type CopyDeletion = 'eviction' | { readonly resultsOf: string } | { readonly dataOf: string }

export function mayDeleteCopy({ phase, holders, server }: CopyState, cause: CopyDeletion): boolean {
  if (cause === 'eviction') return phase === 'free' && server === undefined
  if ('dataOf' in cause) return server === cause.dataOf
  return server === undefined && holders.length === 1 && holders[0] === cause.resultsOf
}
