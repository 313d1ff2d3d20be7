/** A port of this machine at which the owner may run a model server, and what was found there at the last look. */
import { toCodedError } from '../../base/index.ts'
import { type Inventory, inventoryOf, ModelServer, type ServerModel } from '../../models/index.ts'
import { OwnServer } from './own-server.ts'

export class FoundServer extends OwnServer {
  /** Why the port offers no models, or only those of an earlier look. */
  trouble: { readonly is: 'absent' | 'stranger' | 'failing'; readonly why: string } | undefined
  private readonly client = new ModelServer(this.id)
  private inventory: Inventory | undefined
  private looking: Promise<void> | undefined

  get kind(): string {
    return this.inventory?.kind ?? 'other'
  }

  get models(): readonly ServerModel[] {
    return this.inventory?.models ?? []
  }

  /** Never rejects. */
  look(): Promise<void> {
    this.looking ??= this.read().finally(() => {
      this.looking = undefined
      this.onChange()
    })
    return this.looking
  }

  close(): void {
    this.client.close()
  }

  protected reach(): ModelServer {
    return this.client
  }

  protected async renew(): Promise<void> {
    // A look that is under way may have begun too early.
    await this.looking
    await this.look()
  }

  private async read(): Promise<void> {
    try {
      this.inventory = await inventoryOf(this.client, this.inventory?.kind)
      this.trouble =
        this.inventory === undefined
          ? { is: 'stranger', why: 'the program there is no model server' }
          : undefined
    } catch (thrown) {
      const { details, message } = toCodedError(thrown)
      const { isAbsent, why = message } = details
      if (isAbsent === true) this.inventory = undefined
      this.trouble = { is: isAbsent === true ? 'absent' : 'failing', why: String(why) }
    }
  }
}
