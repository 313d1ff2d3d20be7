/** Nodes that run the built program, as users install it. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { DemoNode } from '../testbeds/demo-node.ts'
import { formMesh } from '../testbeds/form-mesh.ts'
import type { Bench } from './bench.ts'
import { PopuliCluster } from './populi-cluster.ts'

const ROOT = new URL('../../', import.meta.url)
const BUILDER = fileURLToPath(new URL('bootstrap/build/main.ts', ROOT))
export const PROGRAM = fileURLToPath(new URL('dist/cli/main.js', ROOT))

/** Builds the program, as `npm run build` does. */
export const buildProgram = async (): Promise<unknown> => promisify(execFile)(process.execPath, [BUILDER])

export class PackagedNode extends DemoNode {
  protected override readonly program = PROGRAM
}

export class PackagedCluster extends PopuliCluster {
  override async start(): Promise<void> {
    await buildProgram()
    await super.start()
  }

  protected override newNode(init: ConstructorParameters<typeof DemoNode>): DemoNode {
    return new PackagedNode(...init)
  }
}

/** Builds the program, and starts a mesh of it. @returns the first node. */
export async function packagedMesh(bench: Bench, env: Record<string, string> = {}): Promise<DemoNode> {
  await buildProgram()
  return startMesh(bench, PROGRAM, env)
}

/** Starts the nodes `n1`, `n2` and so on, which end with the bench. @returns the first one. */
export async function startMesh(
  { options, folder, started }: Bench,
  program: string,
  env: Record<string, string>,
): Promise<DemoNode> {
  class Node extends DemoNode {
    protected override readonly program = program
  }
  const first = new Node(folder, 'n1', env)
  const others = Array.from({ length: options.nodes - 1 }, (_, at) => new Node(folder, `n${at + 2}`, env))
  await started({
    start: async () => void (await formMesh(first, others, () => undefined)),
    end: async () => void (await Promise.all([first, ...others].map((node) => node.end('SIGTERM')))),
  })
  return first
}
