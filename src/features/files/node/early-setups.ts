/** Decides whether a setup that ran ahead still counts at its task's turn. It must have had the effect that it would have then. */

import { LIMITS } from '../../../base/index.ts'

export class EarlySetups {
  /** By copy: the variables of the task for which it ran, and whether another setup has begun since, which may write to the same places. */
  private readonly unused = new Map<string, { readonly variables: string; isOvertaken: boolean }>()

  isOutdated(copy: string, variables: string, isAhead: boolean): boolean {
    const early = this.unused.get(copy)
    return early !== undefined && (early.variables !== variables || (early.isOvertaken && !isAhead))
  }

  /** Called for each command with a setup. */
  record(copy: string, variables: string, isAhead: boolean, runsSetup: boolean): void {
    if (!isAhead) this.unused.delete(copy)
    if (!runsSetup) return
    for (const early of this.unused.values()) early.isOvertaken = true
    if (isAhead) this.unused.set(copy, { variables, isOvertaken: false })
    for (const old of [...this.unused.keys()].slice(0, -LIMITS.folderCopiesMax)) this.unused.delete(old)
  }
}
