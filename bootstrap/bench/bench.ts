/** The arguments of every bench, and the report that it returns. */
import type { BenchOptions } from './options.ts'

export interface Bench {
  readonly options: BenchOptions
  /** A folder on a disk, which is removed at the end. */
  readonly folder: string
  readonly say: (line: string) => void
  /** Starts a group of servers, which are ended together with the bench. */
  started<Group extends Startable>(group: Group): Promise<Group>
}

interface Startable {
  start(): Promise<void>
  end(): Promise<void>
}

export interface Report {
  readonly ours: object
  readonly peer: object | null
  /** Our results divided by those of the peer. */
  readonly ratio: object | null
}
