/** A port of this machine at which the owner may run a model server, and what was found there at the last look. */
import { toCodedError } from '../../base/index.ts'
import type { DeviceProcess } from '../../gpu/index.ts'
import { type Inventory, inventoryOf, ModelServer, type ServerModel } from '../../models/index.ts'
import { OwnServer } from './own-server.ts'

/** Processes are known by their names, because the sockets of a server under another account or in a container are hidden. */
const PROCESS_NAMES: Readonly<Record<string, RegExp>> = {
  ollama: /^ollama/,
  'llama-server': /^llama-server/,
  vLLM: /^vllm/i,
  'LM Studio': /^(lm-?studio|llmster)/i,
}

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

  get canUnload(): boolean {
    return this.inventory?.unloads !== undefined
  }

  owns({ name = '' }: DeviceProcess): boolean {
    return PROCESS_NAMES[this.kind]?.test(name) === true
  }

  async unload(): Promise<void> {
    await this.renew()
    for (const { path, body } of this.inventory?.unloads ?? []) {
      const answer = await this.client.json(path, body).then(({ status }) => status, String)
      if (answer !== 200)
        this.context.logger.warn({ server: this.id, answer }, 'a model server has not unloaded a model')
    }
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

  async renew(): Promise<void> {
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
