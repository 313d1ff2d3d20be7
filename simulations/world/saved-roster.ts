/** The roster of one machine, which survives its processes. The network asks it whom the machine admits. */
import { type PeerId, silentLogger } from '../../src/base/index.ts'
import { MemberRegistry } from '../../src/node/index.ts'
import { peerOf, rosterEntryOf } from './foundation.ts'

type KeptEntry = Parameters<ConstructorParameters<typeof MemberRegistry>[0]['save']>[0][number]

export class SavedRoster {
  private entries: readonly KeptEntry[]
  /** That of the newest process. A machine that starts again refuses from the first moment whom it refused before. */
  private registry: MemberRegistry | undefined

  /** @param names the machines that it knows at its first start. */
  constructor(names: readonly string[]) {
    this.entries = names.map(rosterEntryOf)
  }

  get names(): readonly string[] {
    return this.entries.map(({ nodeId }) => nodeId)
  }

  isAdmitted(peer: PeerId): boolean {
    return this.registry?.isAdmitted(peer) ?? this.names.some((name) => peerOf(name) === peer)
  }

  /** The registry of the next process. @param self the machine. @param onSaved called when it has changed. */
  open(self: PeerId, onSaved: () => void): MemberRegistry {
    const registry = new MemberRegistry({
      // Nothing is signed in a simulation, so every credential counts as one of this machine.
      verify: () => ({ role: 'admin', issuer: self }),
      save: (entries) => {
        this.entries = entries
        onSaved()
        return Promise.resolve()
      },
      logger: silentLogger,
    })
    const told = this.entries.filter(({ toldBy }) => toldBy !== undefined)
    registry.add(this.entries.filter(({ toldBy }) => toldBy === undefined))
    for (const { toldBy, ...entry } of told) registry.add([entry], toldBy)
    this.registry = registry
    return registry
  }
}
