/**
 * Counts the writes, syncs, renames, links and deletions of a machine's processes, and blocks a chosen one forever. A timer would rarely
 * hit the microseconds between two such calls, and would hit other places on a busy machine.
 */
import { execFile } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

const SOURCE = fileURLToPath(new URL('./disk-calls.c', import.meta.url))
/** The layout of `shared` in that source. */
const STATE_BYTES = 512
const COUNTER_BYTES = 4

export interface Preload {
  readonly library: string
  /** Only calls below this folder count. */
  readonly root: string
  /** A sync does nothing if its path below `root` contains this text. */
  readonly withoutSync: string | undefined
  /** The chosen call is not blocked, but fails with EIO. */
  readonly fails?: boolean
}

export async function compilePreload(library: string): Promise<void> {
  await promisify(execFile)('cc', ['-shared', '-fPIC', '-O1', '-o', library, SOURCE, '-ldl'])
}

export class DiskCalls {
  readonly env: Readonly<Record<string, string>>
  private readonly stateFile: string

  constructor(stateFile: string, { library, root, withoutSync, fails }: Preload) {
    this.stateFile = stateFile
    writeFileSync(stateFile, Buffer.alloc(STATE_BYTES))
    this.env = {
      LD_PRELOAD: library,
      DISK_CALLS_STATE: stateFile,
      DISK_CALLS_ROOT: `${root}/`,
      ...(withoutSync !== undefined && { DISK_CALLS_WITHOUT_SYNC: withoutSync }),
      ...(fails && { DISK_CALLS_FAILS: '1' }),
    }
  }

  /** Blocks the call with this number, counted from now on and from 1. With 0, none is blocked. */
  holdAt(number: number): void {
    const state = Buffer.alloc(STATE_BYTES)
    state.writeInt32LE(number)
    writeFileSync(this.stateFile, state, { flag: 'r+' })
  }

  /** The blocked call and its path, once it has been reached. */
  get held(): string | undefined {
    const state = readFileSync(this.stateFile)
    return state.toString('utf8', COUNTER_BYTES, state.indexOf(0, COUNTER_BYTES)) || undefined
  }

  get left(): number {
    return readFileSync(this.stateFile).readInt32LE()
  }
}
