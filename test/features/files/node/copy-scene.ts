/** Three nodes that copy files to each other in virtual time. Their disks are lists of paths. */

import { CodedError, type PeerId, present, silentLogger } from '../../../../src/base/index.ts'
import type { FilesContext } from '../../../../src/features/files/node/context.ts'
import { CopyCoordinator } from '../../../../src/features/files/node/copy-coordinator.ts'
import { CopyJobs } from '../../../../src/features/files/node/copy-jobs.ts'
import { RELEASE_FILE_TREE, SERVE_FILE_TREE } from '../../../../src/features/files/node/messages.ts'
import { ServedPaths } from '../../../../src/features/files/node/served-paths.ts'
import type { CopySummary, Progress, ServedTreeAccess } from '../../../../src/features/files/process/index.ts'
import type { CopyNotice, CopyRequestView } from '../../../../src/features/files/spec.ts'
import type { AdminState } from '../../../../src/membership/index.ts'
import type { NewEvent } from '../../../../src/node/events/node-events.ts'
import { Rpc } from '../../../../src/node/peers/rpc.ts'
import { VirtualNetwork, VirtualTransport } from '../../../node/support/virtual-network.ts'
import { Incarnation, VirtualTime } from '../../../node/support/virtual-time.ts'

const FREE: AdminState = { isQuarantined: false, isRetired: false, maintenance: undefined }
const NAMES = ['desk', 'attic', 'nas'] as const
type Name = (typeof NAMES)[number]

const peerOf = (name: string): PeerId | undefined =>
  NAMES.some((known) => known === name) ? (`12D3KooW${name.padEnd(44, name)}` as PeerId) : undefined
const nameOf = (peer: PeerId): string => NAMES.find((name) => peerOf(name) === peer) ?? peer

/** A copy that the test moves on. */
export interface Transfer {
  readonly at: Name
  readonly to: string
  readonly signal: AbortSignal | undefined
  readonly report: (progress: Progress) => void
  readonly resolve: (copied: CopySummary) => void
  readonly reject: (error: CodedError) => void
}

export interface Called {
  readonly notices: CopyNotice[]
  readonly ended: Promise<'ended' | CodedError>
  /** Ctrl-C. */
  leave(): void
}

export class CopyScene {
  readonly time = new VirtualTime()
  readonly network = new VirtualNetwork(this.time)
  readonly transfers: Transfer[] = []
  /** The paths that are served now, such as `attic /home/notes`. */
  readonly served = new Set<string>()
  /** Such as `attic: desk link:files_read`. */
  readonly events: string[] = []
  private readonly places = new Set<string>()
  readonly adminStates = new Map<PeerId, AdminState>()
  readonly remotes = new Map(
    NAMES.map((name) => [
      name,
      { remoteExecute: true, leaseGating: true, lends: name !== 'desk', because: [] as string[] },
    ]),
  )
  private readonly copies = new Map<Name, CopyCoordinator>()
  private readonly transports = new Map<Name, VirtualTransport>()

  constructor() {
    for (const name of NAMES) this.start(name)
  }

  /** A restart: the node has forgotten everything. */
  restart(name: Name): void {
    const transport = present(this.transports.get(name), name)
    transport.life.end()
    this.network.detach(transport.self)
    for (const one of this.served) if (one.startsWith(`${name} `)) this.served.delete(one)
    this.start(name)
  }

  /** `populi cp`. A place is written `NODE:PATH`. */
  copy(from: string, to: string, at: Name = 'desk'): Called {
    const [source, target] = [from, to].map((typed): CopyRequestView['from'] => {
      const [, node, path = typed] = /^(\w+):(.*)$/.exec(typed) ?? []
      return { node, path }
    })
    const leave = new AbortController()
    const notices: CopyNotice[] = []
    const report = async (notice: CopyNotice): Promise<void> => {
      // Repeated requests tell the same several times.
      if (JSON.stringify(notices.at(-1)) !== JSON.stringify(notice)) notices.push(notice)
    }
    const ended = present(this.copies.get(at), at)
      .run({ from: present(source, 'a source'), to: present(target, 'a target') }, report, leave.signal)
      .then(
        () => 'ended' as const,
        (error: CodedError) => error,
      )
    return { notices, ended, leave: () => leave.abort() }
  }

  /** The next transfer that a node begins. */
  async transfer(count = 1): Promise<Transfer> {
    await this.time.until(`transfer ${count}`, () => this.transfers.length >= count)
    return present(this.transfers[count - 1], 'a transfer')
  }

  /** The end of a command, while time passes. */
  async end(called: Called, withinMs = 20_000): Promise<'ended' | CodedError> {
    let end: 'ended' | CodedError | undefined
    void called.ended.then((how) => {
      end = how
    })
    await this.time.until('the end of the copy', () => end !== undefined, withinMs)
    return present(end, 'an end')
  }

  private start(name: Name): void {
    const life = new Incarnation(this.time)
    const transport = new VirtualTransport(present(peerOf(name), name), life, this.network)
    this.network.attach(transport)
    this.transports.set(name, transport)
    const rpc = new Rpc(transport, life, silentLogger)
    const parts = {
      rpc,
      transport,
      scheduler: life,
      clock: life,
      nameOf,
      registry: { names: () => [...this.transports.keys()], peerOf },
      node: {
        describeMissingPath: () => undefined,
      },
      remote: present(this.remotes.get(name), name),
      adminState: (peer: PeerId) => this.adminStates.get(peer) ?? FREE,
      client: this.client(name),
      events: { record: ({ type, node }: NewEvent) => this.events.push(`${name}: ${node} ${type}`) },
      tunnels: { portTo: async () => undefined },
      disk: {
        findSource: async (path: string) => {
          if (path === 'missing') throw new CodedError('files.absent', { node: name, path })
          return { path: `/home/${path}`, name: path, isFolder: false }
        },
        placeOfCopy: async (typed: string, found: { name: string | undefined }) => {
          const place = `/home/${typed}${found.name}`
          // A folder that exists gets the copy into it.
          if (this.places.has(place)) return `${place}/${found.name}`
          this.places.add(place)
          return place
        },
      },
    } as unknown as FilesContext
    const paths = new ServedPaths(parts)
    rpc.handle(SERVE_FILE_TREE, (tree, from) => {
      if (tree.kind !== 'path') throw new RangeError('only paths')
      return paths.serve(from, tree)
    })
    rpc.handle(RELEASE_FILE_TREE, async (tree, from) => {
      if (tree.kind === 'path') await paths.release(from, tree)
      return {}
    })
    new CopyJobs(parts)
    this.copies.set(
      name,
      new CopyCoordinator({
        ...parts,
        paths,
        taskPaths: { resolveByName: async () => undefined },
        awaitResults: async () => [],
      }),
    )
  }

  private client(name: Name) {
    return {
      serve: async (tree: { kind: string; path?: string }): Promise<ServedTreeAccess> => {
        const id = Buffer.from(`${name} ${tree.path}`).toString('base64url')
        this.served.add(`${name} ${tree.path}`)
        return { id, port: 1, key: 'k'.repeat(43) }
      },
      stopServing: async (id: string): Promise<void> => {
        this.served.delete(Buffer.from(id, 'base64url').toString())
      },
      call: (
        _: 'copy',
        { to }: { to: string },
        { report, signal }: { report: (progress: Progress) => void; signal?: AbortSignal },
      ): Promise<CopySummary> => {
        const { promise, resolve, reject } = Promise.withResolvers<CopySummary>()
        signal?.addEventListener('abort', () =>
          reject(new CodedError('operation.cancelled', { what: 'copy of files' })),
        )
        this.transfers.push({ at: name, to, signal, report, resolve, reject })
        return promise
      },
    }
  }
}
