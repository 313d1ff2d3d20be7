/** Which processes belong to a model server: those that descend from the process that listens at its port. */

import type { DeviceProcess } from '../../../gpu/index.ts'
import { ancestryOf, hasSocket, isInSight, listeningPorts, pathSeenBy, pidWith } from '../../../os/index.ts'

/** The sockets of another account or of a container are hidden. There, descent from a program with this name counts. */
const PROGRAMS: Readonly<Record<string, RegExp>> = {
  ollama: /^ollama/,
  'llama-server': /^llama-server/,
  vLLM: /^vllm/i,
  'LM Studio': /^(lm[- ]?studio|llmster)/i,
}

export class ServerProcesses {
  private readonly port: number
  private inode: string | undefined
  /** By pid. Each answer reads files, and is needed for every request. */
  private readonly known = new Map<number, boolean>()

  constructor(port: number) {
    this.port = port
  }

  /** @returns whether another socket listens at the port than before. */
  async renew(): Promise<boolean> {
    const before = this.inode
    this.inode = (await listeningPorts())?.get(this.port)
    this.known.clear()
    return this.inode !== before
  }

  has(process: DeviceProcess, kind: string): boolean {
    const answer = this.known.get(process.pid) ?? this.descends(process, kind)
    this.known.set(process.pid, answer)
    return answer
  }

  /** Where this node finds a file that the server names. */
  async pathOf(path: string): Promise<string> {
    const pid = await pidWith(this.inode)
    return pid === undefined ? path : pathSeenBy(pid, path)
  }

  private descends({ pid, name = '' }: DeviceProcess, kind: string): boolean {
    const { inode } = this
    const ancestry = ancestryOf(pid)
    if (isInSight(pid)) return inode !== undefined && ancestry.some((one) => hasSocket(one.pid, inode))
    return [name, ...ancestry.map((one) => one.name)].some((one) => PROGRAMS[kind]?.test(one) === true)
  }
}
