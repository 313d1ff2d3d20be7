/** Real nodes: processes of the CLI on loopback, each with a data directory of its own. */

import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { z } from 'zod'
import { DemoNode, type DemoRunEvent, outputOf, type Status } from '../../../bootstrap/testbeds/demo-node.ts'
import { formMesh } from '../../../bootstrap/testbeds/form-mesh.ts'
import { untilConnected } from './conditions.ts'

export const taskShape = z.looseObject({
  taskId: z.string(),
  state: z.string(),
  node: z.string().nullish(),
  leaseId: z.number().nullish(),
  reason: z.string().nullish(),
  exitCode: z.number().nullish(),
  error: z.string().nullish(),
  starts: z.number(),
  finalResults: z.number(),
  history: z.array(z.looseObject({ state: z.string(), reason: z.string().nullish() })),
})

export interface Ran {
  readonly exitCode: number
  readonly output: string
  readonly taskId: string
  readonly task: NonNullable<DemoRunEvent['task']> | undefined
}

const FORMED_WITHIN_MS = 240_000

/** Each node asks a login shell for its `PATH`. With bash, that would run the developer's version managers. */
export const PLAIN_LOGIN = { POPULI_COMMANDS_ENV: 'SHELL=/bin/sh' }
/** For tests of the account's own shell. */
export const OWN_LOGIN = { POPULI_COMMANDS_ENV: '' }

type Environment = Readonly<Record<string, string>>

export class TestMesh {
  readonly nodes: readonly DemoNode[]
  readonly folder: string

  private constructor(folder: string, nodes: readonly DemoNode[]) {
    this.folder = folder
    this.nodes = nodes
  }

  /**
   * Starts and enrols nodes with these names; the first is the founder.
   *
   * @param env for all of them, or for each.
   * @param voting how many of them vote in the end, if not the largest odd number.
   */
  static async form(
    names: readonly string[],
    env: Environment | ((name: string) => Environment) = {},
    voting?: number,
  ): Promise<TestMesh> {
    const folder = await mkdtemp(join(tmpdir(), 'populi-e2e-'))
    const mesh = new TestMesh(
      folder,
      names.map(
        (name) =>
          new DemoNode(folder, name, { ...PLAIN_LOGIN, ...(typeof env === 'function' ? env(name) : env) }),
      ),
    )
    const [founder, ...others] = mesh.nodes
    if (founder === undefined) throw new RangeError('a mesh has a founder')
    try {
      // Must end before the timeout of the hook, because vitest would go on then and leave the nodes running.
      await formMesh(founder, others, () => undefined, AbortSignal.timeout(FORMED_WITHIN_MS), voting)
      await untilConnected(mesh.nodes)
    } catch (failure) {
      await mesh.end()
      throw failure
    }
    return mesh
  }

  get(name: string): DemoNode {
    const found = this.nodes.find((node) => node.name === name)
    if (found === undefined) throw new RangeError(`no node ${name}`)
    return found
  }

  /** A separate machine that does not belong to a mesh yet. */
  fresh(name: string): DemoNode {
    return new DemoNode(this.folder, name)
  }

  status(name: string): Promise<Status> {
    return this.get(name).status()
  }

  async log(name: string): Promise<string> {
    return readFile(join(this.folder, `${name}.log`), 'utf8')
  }

  async end(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.end('SIGKILL')))
    // A process that is just ending may still write into the compile cache.
    await rm(this.folder, { recursive: true, force: true, maxRetries: 10 })
  }
}

export async function ran(
  from: DemoNode,
  on: string | undefined,
  argv: readonly string[],
  onOutput: (output: string, taskId: string) => void = () => undefined,
): Promise<Ran> {
  let output = ''
  let taskId = ''
  let task: DemoRunEvent['task']
  const exitCode = await from.run(on, argv, (event) => {
    output += outputOf(event)
    taskId = event.taskId ?? event.task?.taskId ?? taskId
    task = event.task ?? task
    onOutput(output, taskId)
  })
  return { exitCode, output, taskId, task: task ?? undefined }
}

/** Resident memory of a process in MiB. */
export async function residentMiB(pid: number): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8')
  return Number(/VmRSS:\s+(\d+) kB/.exec(status)?.[1] ?? 0) / 1024
}

/** Types a command in a folder, and returns its output whatever its exit code. */
export const typedIn = (folder: string, node: DemoNode, args: readonly string[]) =>
  node.call(args, '', folder)

/** Freezes a node, at most until the test ends. @returns the function that opens the lid. */
export function closeLid(node: DemoNode): () => void {
  const open = () => node.signal('SIGCONT')
  node.signal('SIGSTOP')
  onTestFinished(open)
  return open
}
